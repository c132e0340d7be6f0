//! The `rumormill` command.

use rumormill::examples;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    examples::add_to(rumormill::lab()).main()
}
