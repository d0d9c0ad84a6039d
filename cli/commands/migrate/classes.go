package migrate

import (
	"context"
	"encoding/json"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
)

// inTreeProvisioner is the former driver in Kubernetes, whose classes the CSI driver serves.
const inTreeProvisioner = "kubernetes.io/cinder"

// examineClasses finds the classes with parameters that Underlay's driver refuses or ignores.
func (p *programMove) examineClasses(ctx context.Context, client kubernetes.Interface) {
	if err := p.examineStorageClasses(ctx, client); err != nil {
		p.unchecked = append(p.unchecked, fmt.Sprintf("it is not known whether a StorageClass would be refused: %v.", err))
	}
	if err := p.examineSnapshotClasses(ctx, client.Discovery().RESTClient()); err != nil {
		p.unchecked = append(p.unchecked, fmt.Sprintf("it is not known whether a VolumeSnapshotClass would be refused: %v.", err))
	}
	if len(p.refusedClasses) > 0 {
		p.Warnings = append(p.Warnings, "Some classes may be refused afterwards: see the list at the top. Their existing volumes and snapshots keep working.")
	}
}

func (p *programMove) examineStorageClasses(ctx context.Context, client kubernetes.Interface) error {
	classes, err := client.StorageV1().StorageClasses().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for i := range classes.Items {
		class := &classes.Items[i]
		if class.Provisioner != block.DriverName && class.Provisioner != inTreeProvisioner {
			continue
		}
		check := controller.CheckStorageClass(class.Parameters)
		p.addIgnoredParameters("StorageClass "+class.Name, check.Ignored)
		switch {
		case check.Err != nil:
			p.refusedClasses = append(p.refusedClasses, fmt.Sprintf("New PVCs of StorageClass %s would be refused: %v.", class.Name, check.Err))
		case check.RequiresEncryption:
			p.refusedClasses = append(p.refusedClasses, fmt.Sprintf("New PVCs of StorageClass %s would be refused unless its volume type encrypts, because the class requests encryption. "+
				"For one of its volumes, `openstack volume show VOLUME -c encrypted` shows whether it does.", class.Name))
		}
	}
	return nil
}

func (p *programMove) examineSnapshotClasses(ctx context.Context, api rest.Interface) error {
	if api == nil { // a cluster of connect.Options.Dial
		return nil
	}
	result := api.Get().AbsPath("/apis/snapshot.storage.k8s.io/v1/volumesnapshotclasses").SetHeader("Accept", "application/json").Do(ctx)
	body, err := result.Raw()
	if apierrors.IsNotFound(err) { // the CRD is not installed
		return nil
	}
	if err != nil {
		return result.Error() // it has the API server's message
	}
	var classes struct {
		Items []struct {
			Metadata   struct{ Name string }
			Driver     string
			Parameters map[string]string
		}
	}
	if err := json.Unmarshal(body, &classes); err != nil {
		return err
	}
	for _, class := range classes.Items {
		if class.Driver != block.DriverName {
			continue
		}
		check := controller.CheckSnapshotClass(class.Parameters)
		p.addIgnoredParameters("VolumeSnapshotClass "+class.Metadata.Name, check.Ignored)
		if check.Err != nil {
			p.refusedClasses = append(p.refusedClasses, fmt.Sprintf("New VolumeSnapshots of VolumeSnapshotClass %s would be refused: %v.", class.Metadata.Name, check.Err))
		}
	}
	return nil
}

func (p *programMove) addIgnoredParameters(class string, names []string) {
	for _, name := range names {
		p.unchecked = append(p.unchecked, fmt.Sprintf("%s has the unknown parameter %q, which is ignored.", class, name))
	}
}
