"""A two-node SLURM cluster on this machine, with a disk that each node mounts like a network file system.

It has accounting, and the second node has a mock GPU (an empty file). It needs root and these Debian packages: munge
slurmctld slurmd slurm-client slurm-wlm-basic-plugins slurmdbd slurm-wlm-mysql-plugin mariadb-server bindfs fuse3

Its programs find the configuration only through SLURM_CONF. `job_submit.lua` has the site's rules.
"""

import os
import secrets
import shutil
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from unittest.mock import patch

PROGRAMS = ("munged", "slurmctld", "slurmd", "slurmdbd", "mariadbd", "sbatch", "bindfs", "unshare")
PORT = 17917
# Mounts $1 at $0, and writes the process ID of the file system to $2.
MOUNT = 'bindfs -f "$1" "$0" & echo $! > "$2"; until mountpoint -q "$0"; do kill -0 $! || exit 1; sleep 0.1; done'
# What a site's wrapper of `sbatch` prints.
BANNER = "-----\n| Bigiron3 |\n-----\n--> Submit host (login2); 12 users...OK\n--> Home (/home1/01234/user)...OK\n"

SETTINGS = """\
ClusterName=test
SlurmctldHost={host}(127.0.0.1)
SlurmUser=root
SlurmdUser=root
SlurmctldPort={port}
SrunPortRange={first}-{last}
CommunicationParameters=NoCtldInAddrAny,NoInAddrAny
AuthType=auth/munge
AuthInfo=socket={folder}/munge.socket
CredType=cred/munge
StateSaveLocation={folder}/state
SlurmdSpoolDir={folder}/spool-%n
SlurmctldPidFile={folder}/slurmctld.pid
SlurmdPidFile={folder}/%n.pid
SlurmctldLogFile={folder}/slurmctld.log
SlurmdLogFile={folder}/%n.log
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
JobAcctGatherType=jobacct_gather/linux
JobAcctGatherFrequency=task=1
JobAcctGatherParams=OverMemoryKill
SchedulerParameters=sched_min_interval=100000,batch_sched_delay=0,bf_interval=1
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
SlurmdParameters=config_overrides
KillWait=5
ReturnToService=2
AccountingStorageType=accounting_storage/slurmdbd
AccountingStorageHost=127.0.0.1
AccountingStoragePort={accounting}
AccountingStoragePass={folder}/munge.socket
AccountingStorageEnforce=associations,limits,qos
AccountingStorageTRES=gres/gpu
PreemptType=preempt/partition_prio
PreemptMode=REQUEUE
JobCompType=jobcomp/filetxt
JobCompLoc={folder}/jobs.txt
JobSubmitPlugins=lua
GresTypes=gpu
NodeName=node1 NodeHostName={host} NodeAddr=127.0.0.1 Port={node1} CPUs=2 RealMemory=6000 State=UNKNOWN
NodeName=node2 NodeHostName={host} NodeAddr=127.0.0.1 Port={node2} CPUs=2 RealMemory=6000 Gres=gpu:a100:1 State=UNKNOWN
PartitionName=main Nodes=node1,node2 Default=YES LLN=YES MaxTime=12:00:00 State=UP
PartitionName=day Nodes=node1,node2 LLN=YES MaxTime=24:00:00 State=UP Hidden=YES
PartitionName=plain Nodes=node1 MaxTime=12:00:00 State=UP
PartitionName=gpu Nodes=node2 MaxTime=12:00:00 State=UP
PartitionName=cheap Nodes=node1,node2 MaxTime=12:00:00 PreemptMode=CANCEL State=UP
PartitionName=urgent Nodes=node1,node2 MaxTime=12:00:00 PriorityTier=10 PreemptMode=OFF State=UP
"""
ACCOUNTING = """\
AuthType=auth/munge
AuthInfo=socket={folder}/munge.socket
CommunicationParameters=NoInAddrAny
DbdAddr=127.0.0.1
DbdHost={host}
DbdPort={accounting}
SlurmUser=root
LogFile={folder}/slurmdbd.log
PidFile={folder}/slurmdbd.pid
StorageType=accounting_storage/mysql
StorageHost=127.0.0.1
StoragePort={database}
StorageUser=slurm
StoragePass={password}
"""


@contextmanager
def cluster(folder: Path) -> Iterator[Path]:
    """Run the cluster for the duration of the block. Yields the shared disk, which must hold all files."""
    shared, real = folder / "shared", folder / "disk"
    for each in (shared, real, folder / "state"):
        each.mkdir(parents=True)
    host = socket.gethostname().partition(".")[0]
    ports = {"port": PORT, "node1": PORT + 1, "node2": PORT + 2, "first": PORT + 100, "last": PORT + 400}
    ports |= {"accounting": PORT + 3, "database": PORT + 4}
    settings = folder / "slurm.conf"
    settings.write_text(SETTINGS.format(host=host, folder=folder, **ports), encoding="ascii")
    (folder / "gpu").touch()
    (folder / "gres.conf").write_text(
        f"AutoDetect=off\nNodeName=node2 Name=gpu Type=a100 File={folder}/gpu\n", encoding="ascii"
    )
    password = secrets.token_hex()
    accounts = folder / "slurmdbd.conf"
    accounts.touch(mode=0o600)
    accounts.write_text(ACCOUNTING.format(host=host, folder=folder, password=password, **ports), encoding="ascii")
    shutil.copy(Path(__file__).with_name("job_submit.lua"), folder)
    with patch.dict(os.environ, SLURM_CONF=str(settings)):
        try:
            _start(folder, shared, real, password)
            yield shared
        finally:
            _stop(folder, shared)


@contextmanager
def site(default: str, routes: bool = False) -> Iterator[None]:
    """Change the default partition in the block; "" for none. With `routes`, the site chooses each job's partition."""
    call("scontrol", "update", f"PartitionName={default or 'main'}", f"Default={'YES' if default else 'NO'}")
    if routes:
        call("scontrol", "create", "PartitionName=routed", "Nodes=node2", "MaxTime=3:00:00")
    try:
        yield
    finally:
        call("scontrol", "update", "PartitionName=main", "Default=YES")
        if routes:
            call("scancel", "--partition=routed")
            wait_for(lambda: not output_of("squeue", "-h", "-p", "routed"), 60)
            call("scontrol", "delete", "PartitionName=routed")


@contextmanager
def partition(name: str, *settings: str) -> Iterator[None]:
    """Add a partition on the node with the GPU, for the duration of the block."""
    call("scontrol", "create", f"PartitionName={name}", "Nodes=node2", "MaxTime=12:00:00", *settings)
    try:
        yield
    finally:
        _empty_queue()
        call("scontrol", "delete", f"PartitionName={name}")


@contextmanager
def qos(name: str, *limits: str) -> Iterator[None]:
    """Let the user's jobs name a QOS in the block."""
    manage("add", "qos", name, *limits)
    manage("modify", "user", "root", "set", f"qos+={name}")
    try:
        yield
    finally:
        _empty_queue()
        manage("modify", "user", "root", "set", f"qos-={name}")
        wait_for(lambda: not subprocess.run(["sacctmgr", "-i", "delete", "qos", name], check=False).returncode, 60)


@contextmanager
def without_munge() -> Iterator[None]:
    """Stop the service that authenticates every request, for the duration of the block."""
    folder = Path(os.environ["SLURM_CONF"]).parent
    _terminate(folder / "munge.pid")
    try:
        yield
    finally:
        _start_munge(folder)


def manage(*words: str) -> None:
    """Change the accounts or their limits."""
    output_of("sacctmgr", "--immediate", *words)


def _empty_queue() -> None:
    output_of("scancel", "--user=root")
    wait_for(lambda: not output_of("squeue", "-h"), 30)


def _start(folder: Path, shared: Path, real: Path, password: str) -> None:
    key = folder / "munge.key"
    key.write_bytes(os.urandom(1024))
    key.chmod(0o600)
    _start_munge(folder)
    _start_accounting(folder, password)
    call("sh", "-c", MOUNT, shared, real, folder / "mount1.pid")
    call("slurmctld")
    call("slurmd", "-N", "node1")
    # The second node has its own mount, so it sees different device numbers.
    second = f'umount "$0" && {{ {MOUNT}; }} && exec slurmd -N node2'
    call("unshare", "--mount", "--propagation", "private", "sh", "-c", second, shared, real, folder / "mount2.pid")
    wait_for(lambda: output_of("sinfo", "-h", "-t", "idle", "-o", "%D") == "2", 60)


def _start_munge(folder: Path) -> None:
    paths = [
        f"--{option}={folder}/munge.{option.partition('-')[0]}"
        for option in ("key-file", "socket", "pid-file", "log-file")
    ]
    call("munged", "--force", *paths, f"--seed-file={folder}/munge.seed")


def _start_accounting(folder: Path, password: str) -> None:
    data, address = folder / "database", f"--socket={folder}/mariadb.socket"
    call("mariadb-install-db", "--no-defaults", "--user=root", "--skip-test-db", f"--datadir={data}")
    paths = [f"--datadir={data}", address, f"--pid-file={folder}/mariadb.pid", f"--log-error={folder}/mariadb.log"]
    serve = ["--no-defaults", "--user=root", "--bind-address=127.0.0.1", f"--port={PORT + 4}", "--skip-name-resolve"]
    call("setsid", "--fork", "mariadbd", *serve, *paths)
    client = ["mariadb", "--no-defaults", address, "--execute"]
    wait_for(lambda: subprocess.run([*client, "select 1"], capture_output=True, check=False).returncode == 0, 60)
    call(*client, f"grant all on *.* to slurm@'127.0.0.1' identified by '{password}'")
    call("slurmdbd")
    accounts = ["sacctmgr", "--immediate"]
    wait_for(lambda: subprocess.run([*accounts, "add", "cluster", "test"], check=False).returncode == 0, 60)
    call(*accounts, "add", "account", "lab")
    call(*accounts, "add", "user", "root", "account=lab")


def _stop(folder: Path, shared: Path) -> None:
    with suppress(subprocess.SubprocessError):
        _empty_queue()
    for name in ("node1", "node2", "slurmctld", "slurmdbd", "mariadb", "munge", "mount1", "mount2"):
        with suppress(FileNotFoundError, ProcessLookupError):
            _terminate(folder / f"{name}.pid")
    if shared.is_mount():  # bindfs unmounts it on SIGTERM
        subprocess.run(["umount", shared], check=False)


def _terminate(pid_file: Path) -> None:
    process = int(pid_file.read_text())
    os.kill(process, signal.SIGTERM)
    wait_for(lambda: _ended(process), 30)


def _ended(process: int) -> bool:
    """Return whether a process has exited, even if it has not been reaped yet."""
    with suppress(FileNotFoundError, ProcessLookupError):
        return not Path(f"/proc/{process}/cmdline").read_bytes()
    return True


def call(*command: str | Path) -> None:
    """Run a program to completion. Raises CalledProcessError if it fails."""
    path = f"{os.environ['PATH']}:/usr/sbin:/sbin"
    program = shutil.which(str(command[0]), path=path)
    environment = {**os.environ, "PATH": path}
    subprocess.run([program or command[0], *command[1:]], check=True, env=environment)


def output_of(*command: str) -> str:
    """Run a program and return its stripped standard output."""
    return subprocess.run(command, check=True, capture_output=True, text=True, timeout=30).stdout.strip()


def wait_for(condition: Callable[[], object], seconds: float) -> None:
    """Wait until `condition()` is true. Raises TimeoutError after `seconds`."""
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            raise TimeoutError(f"nothing after {seconds:g} s")
        time.sleep(0.2)
