# The folders of the emulated arm64 machine.
# shellcheck shell=bash

top=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
export ARM64=${ARM64:-$top/target/arm64}

# unpacked COMMAND...: runs a command with the tools that setup.sh has unpacked.
unpacked() {
    PATH=$PATH:$ARM64/host/usr/bin LD_LIBRARY_PATH=$ARM64/host/usr/lib/x86_64-linux-gnu "$@"
}
