# Relays requests to a Ceph cluster, one JSON line each. The first line has the user and the settings.
import base64
import json
import os
import select
import sys
import threading
from typing import Any

import rados


def handle(cluster: rados.Rados, request: dict[str, Any]) -> tuple[int, bytes, str]:
    if "probe" in request:
        with cluster.open_ioctx(request["probe"]) as pool, rados.WriteOpCtx() as operation:
            operation.new(rados.LIBRADOS_CREATE_IDEMPOTENT)
            pool.operate_write_op(operation, "rbd_trash")
        return 0, b"", ""
    command = json.dumps(request["command"])
    if request.get("manager"):
        code, output, message = cluster.mgr_command(command, b"")
    else:
        data = request.get("input", "").encode()
        code, output, message = cluster.mon_command(command, data, target=request.get("monitor"))
    return code, output, message


def exit_with_daemon() -> None:
    """A command waits as long as Ceph is down. It must not take effect long after its daemon was killed."""
    requests = select.poll()
    requests.register(sys.stdin, select.POLLHUP)
    requests.poll()
    os._exit(0)


threading.Thread(target=exit_with_daemon, daemon=True).start()
login = json.loads(sys.stdin.readline())
cluster = rados.Rados(rados_id=login["user"], conf=login["settings"])
for line in sys.stdin:
    try:
        if cluster.state != "connected":
            cluster.connect()
        code, output, message = handle(cluster, json.loads(line))
    except rados.Error as error:
        sys.exit(str(error))
    print(json.dumps({"code": code, "output": base64.b64encode(output).decode(), "message": message}), flush=True)
