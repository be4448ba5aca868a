//! Sets `cfg(has_worlds)` for the systems that have virtual time. `Cargo.toml` has the same condition.

fn main() {
    let target = |name| std::env::var(format!("CARGO_CFG_TARGET_{name}")).unwrap_or_default();

    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(has_worlds)");
    if target("OS") == "linux" && matches!(&*target("ARCH"), "x86_64" | "aarch64") {
        println!("cargo::rustc-cfg=has_worlds");
    }
}
