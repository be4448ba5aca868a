#!/usr/bin/env bash
# Installs what tests and audits need, unless it is there already. Programs come from Debian's packages, and no service is
# started: audits start their own servers. Tools that Debian lacks go into target/.
# usage: ci/install.sh NAME...
#   servers   ceph etcd galera mariadb minio mysql nats ovsdb patroni postgres pysyncobj redis seaweedfs zookeeper
#   tools     actionlint axe book cargo-deny chromium cross-arm64 gdb go hosts java linters locales maturin slurm tools
set -euo pipefail
target=$(cd "$(dirname "$0")/.." && pwd)/target

fail() {
    echo "ci/install.sh: $*" >&2
    exit 1
}

has() {
    local program
    for program; do command -v "$program" >/dev/null || return 1; done
}

has_python_module() { /usr/bin/python3 -c "import $1" 2>/dev/null; }

as_root() {
    if [ "$(id -u)" = 0 ]; then "$@"; else sudo --non-interactive "$@"; fi
}

apt_install() {
    has apt-get || fail "there is no apt-get: install $* with your package manager"
    [ -n "${is_updated:-}" ] || as_root apt-get update --quiet --quiet
    is_updated=1
    # Debian's scripts do not start services in run level 1.
    as_root env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 \
        apt-get install --quiet --quiet --yes --no-install-recommends "$@" >/dev/null
    echo "installed $*"
}

install_postgres() {
    [ -z "$(find /usr/lib/postgresql -name initdb 2>/dev/null)" ] || return 0
    # Without this, the package creates a cluster and starts it.
    as_root mkdir -p /etc/postgresql-common/createcluster.d
    echo "create_main_cluster = false" | as_root tee /etc/postgresql-common/createcluster.d/tribunal.conf >/dev/null
    apt_install postgresql
}

install_axe() {
    [ ! -f "$target/axe/node_modules/axe-core/axe.min.js" ] || return 0
    has npm || apt_install npm
    mkdir -p "$target/axe"
    npm install --prefix "$target/axe" --no-save --no-audit --no-fund --ignore-scripts --loglevel=error axe-core@4.14.2
}

# pip_install FOLDER REQUIREMENT...
pip_install() {
    python3 -c "import ensurepip" 2>/dev/null || apt_install python3-venv
    python3 -m venv "$1"
    "$1/bin/pip" install --quiet --disable-pip-version-check "${@:2}"
}

install_linters() {
    has shellcheck || apt_install shellcheck
    has "$target"/linters/bin/{ruff,mypy,pytest} ||
        pip_install "$target/linters" 'ruff==0.17.9' 'mypy==2.5.0' 'pytest>=8,<10'
}

# conda_install FOLDER PACKAGE...: conda-forge has binaries of tools that take minutes to build.
conda_install() { micromamba create --yes --quiet --prefix "$1" --channel conda-forge "${@:2}"; }

# conda_server NAME PACKAGE: a server that Debian lacks.
conda_server() {
    [ ! -d "$target/tools/$1/bin" ] || return 0
    has micromamba || fail "$1 needs micromamba"
    conda_install "$target/tools/$1" "$2"
}

# mdBook, and lychee, which checks links.
install_book() {
    local folder=$target/tools/book
    has "$folder"/bin/{mdbook,lychee} && return 0
    if has micromamba; then
        conda_install "$folder" mdbook=0.5 lychee
    else
        cargo install --locked --quiet --debug --root "$folder" mdbook@0.5.2 lychee@0.23.0
    fi
}

install_actionlint() {
    local folder=$target/tools/actionlint
    has "$folder/bin/actionlint" && return 0
    if has micromamba; then
        conda_install "$folder" --no-deps actionlint=1.7.12
    else
        has go || fail "actionlint needs micromamba, or a current Go"
        GOBIN=$folder/bin go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
    fi
}

install_cargo_deny() {
    local folder=$target/tools/cargo-deny
    has "$folder/bin/cargo-deny" && return 0
    if has micromamba; then
        conda_install "$folder" cargo-deny=0.19
    else
        cargo install --locked --quiet --debug --root "$folder" cargo-deny@0.19.0
    fi
}

install_one() {
    case $1 in
    actionlint) install_actionlint ;;
    axe) install_axe ;;
    book) install_book ;;
    cargo-deny) install_cargo_deny ;;
    ceph) { has ceph-mon ceph-kvstore-tool && has_python_module rados; } || apt_install ceph-base ceph-mon python3-rados ;;
    chromium)
        has chromium || apt_install chromium
        if ! has chromium-headless-shell && apt-cache show chromium-headless-shell &>/dev/null; then
            apt_install chromium-headless-shell
        fi
        ;;
    cross-arm64) has aarch64-linux-gnu-gcc xz /usr/bin/python3 || apt_install gcc-aarch64-linux-gnu libc6-dev-arm64-cross python3 xz-utils ;;
    etcd) has etcd || apt_install etcd-server ;;
    galera)
        install_one mariadb
        has wsrep_sst_rsync || apt_install mariadb-server # with galera-4 and rsync
        ;;
    gdb) has gdb || apt_install gdb ;;
    go) has go || apt_install golang-go ;;
    hosts) has sshd nft ip pgrep || apt_install openssh-server nftables iproute2 procps ;;
    java)
        { has mvn javac && [ -d /usr/share/maven-repo/org/junit/jupiter ] && [ -d /usr/share/maven-repo/org/apache/maven/surefire ]; } ||
            apt_install default-jdk-headless maven junit5 libsurefire-java libmaven-{compiler,resources}-plugin-java
        ;;
    linters) install_linters ;;
    locales) [ -e /usr/share/i18n/locales/de_DE ] || apt_install locales ;;
    mariadb) has /usr/sbin/mariadbd || apt_install mariadb-server-core ;;
    maturin) has "$target/tools/maturin/bin/maturin" || pip_install "$target/tools/maturin" 'maturin==1.17.3' ;;
    minio) conda_server minio minio-server=2025.01.20.14.49.07 ;;
    mysql) conda_server mysql mysql-server=9.6 ;;
    nats) has nats-server || apt_install nats-server ;;
    ovsdb) has /usr/sbin/ovsdb-server || apt_install openvswitch-common ;;
    patroni)
        install_postgres
        install_one etcd
        has patroni || apt_install patroni python3-etcd
        ;;
    postgres) install_postgres ;;
    pysyncobj) has "$target/tools/pysyncobj/bin/syncobj_admin" || pip_install "$target/tools/pysyncobj" 'pysyncobj==0.3.17' ;;
    redis) has redis-server || apt_install redis-server ;;
    tools)
        { has cc curl jq openssl unshare /usr/bin/time && has_python_module pip && python3 -c "import ensurepip" 2>/dev/null; } ||
            apt_install curl gcc jq libc6-dev openssl python3-pip python3-venv time util-linux
        ;;
    seaweedfs)
        conda_server seaweedfs-4.09 seaweedfs=4.09
        conda_server seaweedfs-4.18 seaweedfs=4.18
        ;;
    slurm) has slurmd ip || apt_install slurmctld slurmd slurm-client iproute2 ;;
    zookeeper)
        { [ -e /usr/share/java/zookeeper.jar ] && has_python_module kazoo; } ||
            apt_install zookeeper default-jre-headless python3-kazoo
        ;;
    *) fail "unknown name '$1'; the names are at the top of this script" ;;
    esac
}

[ $# -gt 0 ] || fail "usage: ci/install.sh NAME..."
for name; do install_one "$name"; done
