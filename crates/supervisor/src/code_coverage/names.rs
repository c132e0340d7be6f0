//! Tells a program's own code from that of its language and its system, by names.

use crate::symbols::is_runtime;

/// Their functions say little about the program that they run, and some of them read their own code.
const INTERPRETERS: [&str; 13] =
    ["bash", "beam.smp", "bun", "busybox", "dash", "deno", "dotnet", "java", "perl", "php", "pypy", "python", "ruby"];

/// Node.js is known by this dynamic symbol, since many other programs are called `node` too.
pub const MAIN_OF_NODE_JS: &str = "_ZN4node5StartEiPPc";

/// Where distributions keep the libraries that any program may use.
const LIBRARY_FOLDERS: [&str; 3] = ["/lib", "/lib64", "/lib/x86_64-linux-gnu"];

/// The starts of the mangled names in C++'s namespaces `std` and `__gnu_cxx`, of what only compilers write, and of
/// `new` and `delete`.
const OF_C: [&str; 12] = [
    "_ZSt",
    "_ZNSt",
    "_ZNKSt",
    "_ZNSa",
    "_ZZNSt",
    "_ZN9__gnu_cxx",
    "_ZNK9__gnu_cxx",
    "_ZT",
    "_GLOBAL__",
    "_Zn",
    "_Zd",
    "rust_eh_",
];

/// The crates of Rust's standard library, and those that it brings along.
const OF_RUST: &str = "__rustc addr2line adler2 alloc compiler_builtins core gimli hashbrown memchr miniz_oxide object \
                       panic_unwind rustc_demangle std std_detect";

/// The first folders of the packages in Go's standard library, and the prefixes of what its compiler writes.
const OF_GO: &str = "archive bufio bytes cmp compress container context crypto database debug embed encoding errors expvar \
                     flag fmt go hash html image index internal io iter log maps math mime net os path plugin reflect regexp \
                     runtime slices sort strconv strings sync syscall testing text time type unicode unique vendor weak";

pub fn is_interpreter(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    INTERPRETERS.contains(&name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.'))
}

pub fn is_system_library(path: &str) -> bool {
    let (folder, name) = path.rsplit_once('/').unwrap_or_default();
    let is_shared = name.contains(".so") && LIBRARY_FOLDERS.contains(&folder.trim_start_matches("/usr"));
    is_shared || is_runtime(path)
}

pub fn is_in_system_folder(path: &str) -> bool {
    ["/bin/", "/sbin/"].iter().any(|folder| path.trim_start_matches("/usr").starts_with(folder))
}

/// Returns the path of a function of Rust, without its hash.
fn of_rust(symbol: &str) -> Option<String> {
    rustc_demangle::try_demangle(symbol).ok().map(|name| format!("{name:#}"))
}

/// Returns the path of a function of Rust without its generic arguments and its trait, which is the same for both of
/// Rust's manglings: `alloc::sync::Weak::upgrade`, or `db::load::{closure}`.
#[must_use]
pub fn rust_path(symbol: &str) -> Option<String> {
    let name = of_rust(symbol)?.replace("->", "");
    let (qualified, is_qualified) = (name.trim_start_matches('<'), name.starts_with('<'));
    let (mut path, mut depth, mut is_trait) = (String::new(), 0, false);
    for (index, letter) in qualified.char_indices() {
        match letter {
            '<' => depth += 1,
            '>' if depth > 0 => depth -= 1,
            '>' => is_trait = false,
            _ if depth > 0 || is_trait => {}
            ' ' if is_qualified && qualified[index..].starts_with(" as ") => is_trait = true,
            _ => path.push(letter),
        }
    }
    let mut parts = Vec::new();
    for part in path.trim_start_matches('&').trim_start_matches("mut ").split("::").filter(|part| !part.is_empty()) {
        parts.push(if part == "{{closure}}" || part.starts_with("{closure#") { "{closure}" } else { part });
    }
    Some(parts.join("::"))
}

/// For a symbol of C, C++ or Rust.
pub fn is_own(symbol: &str) -> bool {
    let Some(path) = of_rust(symbol) else { return !OF_C.iter().any(|start| symbol.starts_with(start)) };
    // A method of a trait is named as in `<Type as Trait>::method`. For `<u8 as Trait>`, the trait's crate decides.
    let before_path = path.split("::").next().unwrap_or_default();
    let first_crate = before_path.rsplit(|it: char| !it.is_alphanumeric() && it != '_').next().unwrap_or_default();
    // Only the standard library has methods such as `<char>::is_digit`, without any crate.
    !first_crate.is_empty() && OF_RUST.split_whitespace().all(|it| it != first_crate)
}

/// For a name in Go's table, such as `net/http.(*Server).Serve`. Without a package, it is a part of the runtime.
pub fn is_own_go(name: &str) -> bool {
    let is_standard = |root: &str| OF_GO.split_whitespace().any(|it| it == root);
    let path = name.split('[').next().unwrap_or(name);
    // The first folder of a module is usually a domain, such as `go.etcd.io`.
    let root = path.split_once(':').or(path.split_once('/')).or(path.split_once('.'));
    root.is_some_and(|(root, _)| !is_standard(root))
}

/// Returns the name of the function in the source. Compilers split one into parts such as `f.cold` and `f.part.0`.
pub fn in_source(symbol: &str) -> String {
    let parts = [".cold", ".constprop.", ".isra.", ".llvm.", ".lto_priv.", ".part."];
    let end = parts.iter().filter_map(|part| symbol.find(part)).min().filter(|_| !symbol.contains('/'));
    rust_path(symbol).unwrap_or_else(|| symbol[..end.unwrap_or(symbol.len())].into())
}

#[test]
fn standard_libraries_are_not_a_programs_own() {
    let own = ["main", "_ZN5store4Page4loadEi", "_ZN5store4page4load17h0123456789abcdefE"];
    let standard = [
        "_ZNSt6vectorIiSaIiEE9push_backERKi",
        "_ZN4core3fmt5write17h0123456789abcdefE",
        "_ZN42_$LT$$RF$T$u20$as$u20$core..fmt..Debug$GT$3fmt17h0123456789abcdefE",
    ];
    assert_eq!((own.map(is_own), standard.map(is_own)), ([true; 3], [false; 3]));
    let own = ["main.main", "go.etcd.io/raft/v3.(*raft).Step", "shop/cart.Sum[go.shape.int]"];
    let standard = ["net/http.(*Server).Serve", "type:.eq.shop/cart.Item", "gogo"];
    assert_eq!((own.map(is_own_go), standard.map(is_own_go)), ([true; 3], [false; 3]));
    assert_eq!(["flush.part.0.cold", "shop/cart.coldStart"].map(in_source), ["flush", "shop/cart.coldStart"]);
}

#[test]
fn both_manglings_of_rust_give_one_path() {
    let upgrade = [
        "_ZN5alloc4sync13Weak$LT$T$GT$7upgrade17h0123456789abcdefE",
        "_RNvMNtC5alloc4syncINtNtC5alloc4sync4WeakhE7upgrade",
    ];
    assert_eq!(upgrade.map(in_source), ["alloc::sync::Weak::upgrade"; 2]);
    let closure = ["_ZN2db4load28_$u7b$$u7b$closure$u7d$$u7d$17h0123456789abcdefE", "_RNCINvC2db4loadhE0"];
    assert_eq!(closure.map(in_source), ["db::load::{closure}"; 2]);
    assert_eq!(in_source("_RNvXC2dbNtC2db4PageNtNtC4core3fmt5Debug3fmt"), "db::Page::fmt");
}
