//! The `rumormill` command.

use rumormill::examples;

rumormill::cli::register!(examples::REPRODUCTION);

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    examples::add_to(rumormill::lab()).main()
}
