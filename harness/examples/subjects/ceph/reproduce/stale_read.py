"""Shows without Tribunal that a partitioned Ceph leader returns an overwritten value (docs/findings.md).

Three monitors with default timeouts run in a new network namespace. This needs iproute2 and Debian's python3-rados.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import rados  # type: ignore[import-not-found]

HOSTS = {"a": "127.0.0.2", "b": "127.0.0.3", "c": "127.0.0.4"}
FSID = "00000000-0000-4000-8000-000000000001"
CONFIGURATION = f"""[global]
fsid = {FSID}
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
admin_socket = ""
log_file = ""
run_dir = .
crash_dir = .
mon_cluster_log_to_file = false
rados_mon_op_timeout = 120
# Keep each client at its monitor.
mon_client_ping_timeout = 0
[mon]
ms_bind_before_connect = true
# No health warnings, whose updates are proposals.
mon_data_avail_warn = 5
auth_allow_insecure_global_id_reclaim = false
"""


def run(command: str) -> None:
    subprocess.run(command.split(), check=True, stdout=subprocess.DEVNULL)


def start(stack: ExitStack, name: str) -> subprocess.Popen[bytes]:
    command = f"ceph-mon --conf ceph.conf --id {name} --mon-data {name}"
    if not Path(name).exists():
        run(f"{command} --mkfs --monmap monmap")
    monitor = stack.enter_context(subprocess.Popen([*command.split(), "-f"]))
    stack.callback(monitor.kill)
    return monitor


def connect(name: str) -> Any:
    return rados.Rados(conffile="ceph.conf", conf={"mon_host_override": f"[v2:{HOSTS[name]}:3300]"})


def ask(client: Any, prefix: str, **arguments: str) -> str:
    code, output, reason = client.mon_command(json.dumps({"prefix": prefix, **arguments}), b"")
    if code != 0:
        raise OSError(-code, reason)
    return str(output.decode())


def isolate_leader() -> None:
    for peer in "bc":
        run(f"ip rule add priority 1 from {HOSTS['a']} to {HOSTS[peer]} blackhole")
        run(f"ip rule add priority 1 from {HOSTS[peer]} to {HOSTS['a']} blackhole")


def main(stack: ExitStack) -> None:
    run("ip link set lo up")
    # Look up local addresses only after the rules of the partition.
    run("ip rule add priority 2 table local")
    run("ip rule delete priority 0")

    os.chdir(stack.enter_context(tempfile.TemporaryDirectory()))
    Path("ceph.conf").write_text(CONFIGURATION)
    members = " ".join(f"--addv {name} [v2:{host}:3300]" for name, host in HOSTS.items())
    run(f"monmaptool --conf ceph.conf --create --fsid {FSID} {members} monmap")
    monitors = {name: start(stack, name) for name in HOSTS}
    writer = stack.enter_context(connect("c"))
    while json.loads(ask(writer, "quorum_status"))["quorum_names"] != list(HOSTS):
        time.sleep(1)
    ask(writer, "config-key set", key="x", val="old")
    reader = stack.enter_context(connect("a"))
    time.sleep(15)  # The leader becomes idle. A proposal would stop it from renewing its lease.

    isolate_leader()
    partitioned = time.monotonic()
    # A monitor that starts calls an election at once.
    monitors["b"].kill()
    monitors["b"].wait()
    start(stack, "b")
    ask(writer, "config-key set", key="x", val="new")
    print(f"{time.monotonic() - partitioned:.1f} s after the partition, c acknowledged x = new", flush=True)
    value = ask(reader, "config-key get", key="x")
    print(f"{time.monotonic() - partitioned:.1f} s after the partition, a read returned x = {value}")
    assert value == "old", "the read was not stale"


if sys.argv[1:] != ["unshared"]:
    os.execlp("unshare", "unshare", "--map-root-user", "--net", sys.executable, __file__, "unshared")
with ExitStack() as resources:
    main(resources)
