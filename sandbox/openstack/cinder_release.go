package openstack

// CinderRelease is a release of Cinder, as its major version.
type CinderRelease int

// The releases whose backups behave differently.
const (
	// CinderTrain has microversion 3.59. It does not record src_backup_id, and refuses a backup at once if there is no
	// backup service.
	CinderTrain CinderRelease = 15
	// CinderZed has 3.70. A backup that was requested without an availability zone shows none (Cinder's bug 1942154).
	CinderZed CinderRelease = 21
	// CinderBobcat is 2023.2. Its API is that of Zed, but it skips zeros when it restores into a volume that it has
	// created for that.
	CinderBobcat CinderRelease = 23
	// CinderEpoxy is 2025.1, with 3.71. It skips zeros too, and shows the zone of every backup that has started.
	CinderEpoxy CinderRelease = 26
)

// SetCinderRelease sets the behavior and the newest microversion of Cinder. The default is the oldest of the releases
// that has Options.MaxVolumeMicroversion.
func (c *Cloud) SetCinderRelease(release CinderRelease) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	c.cinder.version, c.cinder.newest = release, release.newestMicroversion()
}

func (r CinderRelease) newestMicroversion() int {
	switch {
	case r <= CinderTrain:
		return 59
	case r <= CinderBobcat:
		return 70
	default:
		return 71
	}
}

func oldestCinderWith(microversion int) CinderRelease {
	for _, release := range []CinderRelease{CinderTrain, CinderZed} {
		if microversion <= release.newestMicroversion() {
			return release
		}
	}
	return CinderEpoxy
}

func (r CinderRelease) recordsSourceBackup() bool { return r > CinderTrain }
func (r CinderRelease) schedulesBackups() bool    { return r > CinderTrain }
func (r CinderRelease) fillsBackupZone() bool     { return r <= CinderTrain || r > CinderBobcat }
func (r CinderRelease) resetsSnapshots() bool     { return r >= CinderEpoxy }
func (r CinderRelease) skipsZeros() bool          { return r > CinderZed }
