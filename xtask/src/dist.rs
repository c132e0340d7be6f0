//! Builds the release artifacts (a Python wheel and an archive) and checks that they work without Rust.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::command::{Runner, cargo, find, root, target};
use crate::install::virtual_environment;
use crate::python::{PIP_INSTALL, PYTEST};
use crate::smoke;

const TOOLS: [&str; 2] = ["maturin==1.17.1", "ziglang==0.15.2"];

/// The oldest Linux that runs the binary: glibc 2.28, as in RHEL 8. Zig links against that version's symbols, and maturin
/// refuses a binary that needs later ones.
const PLATFORM: &str = "manylinux_2_28";

/// Pairs of a shell and the file name under which it looks for completions.
const COMPLETIONS: [(&str, &str); 3] = [("bash", "rumormill.bash"), ("fish", "rumormill.fish"), ("zsh", "_rumormill")];

/// Builds the artifacts into `target/dist` and checks them.
pub fn build(runner: &mut Runner) -> Result<()> {
    let out = target().join("dist");
    if out.exists() {
        fs::remove_dir_all(&out).with_context(|| format!("cannot remove {}", out.display()))?;
    }
    let wheel = wheel(runner, &out)?;
    let archive = archive(runner, &wheel, &out)?;
    smoke::in_scratch("dist", |scratch| check(runner, scratch, &wheel, &archive))?;
    println!("Built {}\n  and {}", wheel.display(), archive.display());
    Ok(())
}

/// Builds the wheel. maturin's warning that it is not the package's build backend is expected: the package uses another
/// backend so that installing it from source needs no Rust.
fn wheel(runner: &mut Runner, out: &Path) -> Result<PathBuf> {
    let python = virtual_environment(runner, "tools/maturin")?;
    runner.run(Command::new(&python).args(PIP_INSTALL).args(TOOLS))?;
    let mut maturin = Command::new(python.with_file_name("maturin"));
    maturin.args(["build", "--release", "--locked", "--out"]).arg(out);
    // With another linker cargo compiles everything again, which would evict the ordinary release build.
    maturin.arg("--target-dir").arg(target().join("wheel"));
    if cfg!(target_os = "linux") {
        maturin.args(["--zig", "--compatibility", PLATFORM]).env("CARGO_ZIGBUILD_PYTHON_PATH", &python);
    }
    runner.run(maturin.current_dir(root().join("python")))?;
    Ok(fs::read_dir(out)?.next().context("maturin wrote no wheel")??.path())
}

/// Takes the binary out of the wheel, so that the archive runs wherever the wheel does.
fn extract_binary(runner: &mut Runner, wheel: &Path, binary: &Path) -> Result<()> {
    let unpacked = wheel.with_extension("unpacked");
    runner.run(Command::new("python3").args(["-m", "zipfile", "--extract"]).arg(wheel).arg(&unpacked))?;
    let script = concat!("rumormill-", env!("CARGO_PKG_VERSION"), ".data/scripts/rumormill");
    fs::rename(unpacked.join(script), binary).with_context(|| format!("the wheel has no {script}"))?;
    fs::set_permissions(binary, fs::Permissions::from_mode(0o755))?;
    Ok(fs::remove_dir_all(unpacked)?)
}

fn archive(runner: &mut Runner, wheel: &Path, out: &Path) -> Result<PathBuf> {
    let name = format!("rumormill-{}-{}-{}", env!("CARGO_PKG_VERSION"), std::env::consts::ARCH, std::env::consts::OS);
    let folder = out.join(&name);
    fs::create_dir_all(folder.join("completions"))?;
    let binary = &folder.join("rumormill");
    extract_binary(runner, wheel, binary)?;
    for (shell, file) in COMPLETIONS {
        fs::write(folder.join("completions").join(file), output(Command::new(binary).args(["completions", shell]))?)?;
    }
    for file in ["README.md", "LICENSE-APACHE", "LICENSE-MIT"] {
        fs::copy(root().join(file), folder.join(file))?;
    }
    fs::write(folder.join("DEPENDENCIES.txt"), dependencies()?)?;
    let archive = out.join(format!("{name}.tar.gz"));
    runner.run(Command::new("tar").arg("-czf").arg(&archive).arg(name).current_dir(out))?;
    fs::remove_dir_all(folder)?;
    Ok(archive)
}

/// Lists the binary's third-party crates with their licences and, as MPL-2.0 requires, their source repositories.
fn dependencies() -> Result<String> {
    let mut tree = cargo();
    tree.args(["tree", "--locked", "--package=rumormill", "--edges=normal,no-proc-macro", "--prefix=none"]);
    let tree = output(tree.arg("--format={p}\t{l}\t{r}").current_dir(root()))?;
    let others = tree.lines().filter(|line| !line.starts_with("rumormill"));
    let lines: BTreeSet<_> = others.map(|line| format!("{}\n", line.trim_end_matches(" (*)"))).collect();
    Ok(lines.into_iter().collect())
}

/// Smoke-tests the archive's binary, and the wheel in a fresh virtual environment that is not activated.
fn check(runner: &mut Runner, scratch: &Path, wheel: &Path, archive: &Path) -> Result<()> {
    runner.run(Command::new("python3").args(["-m", "venv"]).arg(scratch.join("venv")))?;
    // Shadow these programs with `false`, so that using the system's copy fails the check.
    let (blocked, fails) = (scratch.join("blocked"), find("false").context("`false` is not on PATH")?);
    fs::create_dir(&blocked)?;
    for program in ["cargo", "rustc", "python3", "rumormill"] {
        symlink(&fails, blocked.join(program))?;
    }
    let installed = |program: &str| {
        let mut command = Command::new(scratch.join("venv/bin").join(program));
        for name in ["CARGO", "PYTHONPATH", "RUMORMILL", "RUMORMILL_PYTHON", "VIRTUAL_ENV"] {
            command.env_remove(name);
        }
        command.env("PATH", format!("{}:/usr/bin:/bin", blocked.display())).current_dir(scratch);
        command
    };
    runner.run(installed("python").args(PIP_INSTALL).arg(wheel).arg(PYTEST))?;
    smoke::workbench(runner, scratch, || installed("rumormill"))?;
    runner.run(installed("pytest").current_dir(scratch.join("snake")))?;

    runner.run(Command::new("tar").args(["--strip-components=1", "-xzf"]).arg(archive).current_dir(scratch))?;
    runner.run(Command::new(scratch.join("rumormill")).args(["run", "flood"]).current_dir(scratch))
}

/// Runs a program and returns its standard output, or an error if it fails.
fn output(command: &mut Command) -> Result<String> {
    let output = command.stderr(Stdio::inherit()).output().with_context(|| format!("cannot start {command:?}"))?;
    ensure!(output.status.success(), "{command:?} failed");
    Ok(String::from_utf8(output.stdout)?)
}
