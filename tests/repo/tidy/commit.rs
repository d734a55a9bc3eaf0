//! Builds a small binary with the macro of `deploy/cli/commit`, in each state that a checkout can have.

use std::{fs, path::Path, process::Command};

const MANIFEST: &str = r#"
    workspace.package = { version = "1.0.0", edition = "2024", rust-version = "1.95", license = "MIT", publish = false }
    workspace.lints = {}
    package = { name = "example", edition = "2024" }
    dependencies.quorate-commit.path = "deploy/cli/commit"
    bin = [{ name = "example", path = "main.rs" }]
"#;
const MAIN: &str = r#"fn main() { print!("{}", quorate_commit::commit!().unwrap_or("unknown")) }"#;

#[test]
fn the_binary_follows_the_commit_and_is_otherwise_not_rebuilt() -> anyhow::Result<()> {
    let outer = tempfile::tempdir()?;
    let root = &outer.path().join("sources");
    fs::create_dir_all(root.join("deploy/cli"))?;
    fs::write(root.join("Cargo.toml"), MANIFEST)?;
    fs::write(root.join("main.rs"), MAIN)?;
    shell(root, r#"cp -r "$OURS/deploy/cli/commit" deploy/cli"#);
    let printed = || shell(root, r#""$CARGO" run --quiet --offline"#);
    let commit = |directory| {
        let author = "-c user.name=test -c user.email=test@example.invalid";
        shell(
            directory,
            &format!("git {author} commit -q --allow-empty -m test; git rev-parse --short=12 HEAD"),
        )
    };

    shell(outer.path(), "git init");
    commit(outer.path());
    assert_eq!(printed(), "unknown", "inside another repository");

    shell(root, "git init; echo >> main.rs; git add main.rs");
    let first = commit(root);
    shell(root, "git pack-refs --all");
    assert_eq!(printed(), first);
    let again = shell(root, r#""$CARGO" build --offline 2>&1"#);
    assert!(!again.contains("Compiling"), "{again}");

    let second = commit(root);
    assert_eq!(printed(), second, "after a commit on a packed branch");
    shell(root, "git checkout --detach HEAD~");
    assert_eq!(printed(), first);
    shell(root, "echo >> main.rs");
    assert_eq!(printed(), format!("{first}-dirty"));
    Ok(())
}

/// Runs a script that must succeed, and returns its output.
fn shell(directory: &Path, script: &str) -> String {
    let output = Command::new("bash")
        // In a hook of git, its variables would point to the developer's own repository.
        .args([
            "-ec",
            &format!("unset ${{!GIT_*}}; export GIT_CONFIG_GLOBAL=/dev/null; {script}"),
        ])
        .current_dir(directory)
        .env("OURS", env!("CARGO_MANIFEST_DIR"))
        .env("CARGO", env!("CARGO"))
        .env("CARGO_TARGET_DIR", directory.join("target"))
        .output()
        .expect("bash starts");
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}
