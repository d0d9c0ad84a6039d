# An API server for one kubelet. Each argument is an event of its Node: pod CIDRs with commas, after "DELETED=" for a deletion.
import http.server
import json
import pathlib
import ssl
import sys


def event(argument):
    kind, _, cidrs = argument.rpartition("=")
    spec = {"podCIDR": cidrs.split(",")[0], "podCIDRs": cidrs.split(",")} if cidrs else {}
    annotations = {"decoy": '{"podCIDRs":["10.9.9.0/24"]}'}
    return {"type": kind or "MODIFIED", "object": {"metadata": {"annotations": annotations}, "spec": spec}}


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, allowed, objects):
        body = "".join(json.dumps(one, separators=(",", ":")) + "\n" for one in objects).encode()
        self.send_response(200 if allowed else 403)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(self.path.endswith("/selfsubjectreviews"), [{"status": {"userInfo": {"username": "system:node:node-1"}}}])

    def do_GET(self):
        self.answer(self.path.endswith("fieldSelector=metadata.name%3Dnode-1"), map(event, sys.argv[1:]))

    def log_message(self, *_):
        pass


context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile="/run/cert.pem")
context.verify_mode = ssl.CERT_REQUIRED
context.load_cert_chain("/run/client.pem")
server = http.server.HTTPServer(("127.0.0.1", 6443), Handler)
server.socket = context.wrap_socket(server.socket, server_side=True)
pathlib.Path("/run/api.ready").touch()
server.serve_forever()
