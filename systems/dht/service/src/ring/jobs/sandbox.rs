//! Runs a job's WebAssembly in an interpreter, with limits on fuel, memory and output. Its only import is `emit`.

use std::collections::BTreeMap;

use wasmi::{
    Caller, CompilationMode, Config, Engine, Error, Linker, Memory, Module, Store, StoreLimits, StoreLimitsBuilder,
    TrapCode, TypedFunc,
};

use super::{Base64, Output, Split};

pub(crate) const MODULE_BYTES_MAX: usize = 4 << 20;
/// The maximum fuel per task. An instruction costs about one unit.
pub(crate) const FUEL_MAX: u64 = 1_000_000_000;
const MEMORY_BYTES_MAX: usize = 64 << 20;
const TABLE_ELEMENTS_MAX: usize = 100_000;
const CALL_DEPTH_MAX: usize = 100_000;
const STACK_BYTES_MAX: usize = 32 << 20;
/// Size limits for one `map` call's output and for a job's result. A pair counts as its key length plus [`PAIR_BYTES`].
const EMITTED_BYTES_MAX: usize = 16 << 20;
const RESULT_BYTES_MAX: usize = 1 << 30;
const PAIR_BYTES: usize = 24;
const RECORD_BYTES_MAX: usize = 1 << 20;

type Pairs = BTreeMap<Vec<u8>, i64>;

/// A validated and compiled module.
#[derive(Clone)]
pub(crate) struct Job(Module);

struct Host {
    limits: StoreLimits,
    emitted: Vec<(Vec<u8>, i64)>,
    emitted_bytes: usize,
}

struct Instance {
    store: Store<Host>,
    memory: Memory,
    alloc: TypedFunc<u32, u32>,
    map: TypedFunc<(u32, u32), ()>,
    reduce: TypedFunc<(i64, i64), i64>,
}

fn explain(error: &Error) -> String {
    match error.as_trap_code() {
        Some(TrapCode::OutOfFuel) => "the job ran out of fuel; look for an endless loop, or raise --fuel".into(),
        Some(TrapCode::GrowthOperationLimited) => {
            format!("the job needs more than {} MiB of memory", MEMORY_BYTES_MAX >> 20)
        }
        Some(TrapCode::StackOverflow) => format!(
            "the job needs more than {CALL_DEPTH_MAX} nested calls or {} MiB of stack; look for an endless recursion",
            STACK_BYTES_MAX >> 20
        ),
        _ => format!("the job failed: {error}"),
    }
}

fn emit(mut caller: Caller<'_, Host>, key: u32, length: u32, value: i64) -> Result<(), Error> {
    let memory = caller.get_export("memory").and_then(|export| export.into_memory());
    let (memory, host) = memory.ok_or_else(|| Error::new("it exports no memory"))?.data_and_store_mut(&mut caller);
    let key = memory.get(key as usize..).and_then(|rest| rest.get(..length as usize));
    let key = key.ok_or_else(|| Error::new("it emitted a key that is outside of its memory"))?;
    host.emitted_bytes += key.len() + PAIR_BYTES;
    if host.emitted_bytes > EMITTED_BYTES_MAX {
        return Err(Error::new(format!("it emitted more than {} MiB for one piece", EMITTED_BYTES_MAX >> 20)));
    }
    host.emitted.push((key.into(), value));
    Ok(())
}

impl Job {
    pub fn new(wasm: &[u8]) -> Result<Self, String> {
        let mut config = Config::default();
        // Compile eagerly: lazy compilation would charge its fuel cost to whichever task runs first.
        config.consume_fuel(true).compilation_mode(CompilationMode::Eager);
        config.set_max_recursion_depth(CALL_DEPTH_MAX).set_max_stack_height(STACK_BYTES_MAX);
        let module =
            Module::new(&Engine::new(&config), wasm).map_err(|error| format!("invalid WebAssembly: {error}"))?;
        if let Some(import) = module.imports().find(|import| (import.module(), import.name()) != ("env", "emit")) {
            return Err(format!(
                "the job imports {:?} from {:?}; only env.emit exists",
                import.name(),
                import.module()
            ));
        }
        Ok(Self(module))
    }

    fn instantiate(&self, fuel: u64) -> Result<Instance, Error> {
        let limits = StoreLimitsBuilder::new().memory_size(MEMORY_BYTES_MAX).table_elements(TABLE_ELEMENTS_MAX);
        let limits = limits.memories(1).tables(4).trap_on_grow_failure(true).build();
        let mut store = Store::new(self.0.engine(), Host { limits, emitted: Vec::new(), emitted_bytes: 0 });
        store.limiter(|host| &mut host.limits);
        store.set_fuel(fuel.min(FUEL_MAX))?;
        let mut linker = Linker::new(self.0.engine());
        linker.func_wrap("env", "emit", emit)?;
        let instance = linker.instantiate_and_start(&mut store, &self.0)?;
        let lacks = |what| Error::new(format!("it must export {what}"));
        Ok(Instance {
            memory: instance.get_memory(&store, "memory").ok_or_else(|| lacks("its memory"))?,
            alloc: instance.get_typed_func(&store, "alloc").map_err(|_| lacks("alloc(i32) -> i32"))?,
            map: instance.get_typed_func(&store, "map").map_err(|_| lacks("map(i32, i32)"))?,
            reduce: instance.get_typed_func(&store, "reduce").map_err(|_| lacks("reduce(i64, i64) -> i64"))?,
            store,
        })
    }

    /// Runs the job's `map` function on complete records in a fresh instance, and reduces the emitted pairs.
    fn map(&self, records: &[u8], fuel: u64) -> Result<Pairs, Error> {
        let mut pairs = Pairs::new();
        if records.is_empty() {
            return Ok(pairs);
        }
        let (mut instance, length) = (self.instantiate(fuel)?, records.len() as u32);
        let start = instance.alloc.call(&mut instance.store, length)?;
        let written = instance.memory.write(&mut instance.store, start as usize, records);
        written.map_err(|_| Error::new(format!("alloc returned no room for {length} bytes")))?;
        instance.map.call(&mut instance.store, (start, length))?;
        let emitted = std::mem::take(&mut instance.store.data_mut().emitted);
        emitted.into_iter().try_for_each(|(key, value)| instance.add(&mut pairs, key, value).map(drop))?;
        Ok(pairs)
    }

    /// Runs one task.
    pub fn map_piece(&self, piece: &[u8], split: Split, fuel: u64) -> Result<Output, String> {
        let is_separator = |byte: &u8| *byte == b'\n' || (split == Split::Words && byte.is_ascii_whitespace());
        let (start, end) = match (piece.iter().position(is_separator), piece.iter().rposition(is_separator)) {
            _ if split == Split::Pieces => (0, piece.len()),
            (Some(first), Some(last)) => (first + 1, last + 1),
            _ => return Ok(Output { head: Base64(piece.into()), ..Output::default() }),
        };
        let pairs = self.map(&piece[start..end], fuel).map_err(|error| explain(&error))?;
        let pairs = pairs.into_iter().map(|(key, value)| (Base64(key), value)).collect();
        Ok(Output { head: Base64(piece[..start].into()), pairs, tail: Some(Base64(piece[end..].into())) })
    }
}

impl Instance {
    /// Merges a key-value pair into `pairs` with the job's `reduce` function. Returns the number of bytes added.
    fn add(&mut self, pairs: &mut Pairs, key: Vec<u8>, value: i64) -> Result<usize, Error> {
        let Some(sum) = pairs.get_mut(&key) else {
            let bytes = key.len() + PAIR_BYTES;
            pairs.insert(key, value);
            return Ok(bytes);
        };
        *sum = self.reduce.call(&mut self.store, (*sum, value))?;
        Ok(0)
    }
}

/// Combines the outputs of all pieces, in file order.
pub(crate) struct Reducer {
    job: Job,
    fuel: u64,
    instance: Instance,
    /// The beginning of a record that continues in the next piece.
    open: Vec<u8>,
    pairs: Pairs,
    bytes: usize,
}

impl Reducer {
    pub fn new(job: &Job, fuel: u64) -> Result<Self, String> {
        let instance = job.instantiate(fuel).map_err(|error| explain(&error))?;
        Ok(Self { job: job.clone(), fuel, instance, open: Vec::new(), pairs: Pairs::new(), bytes: 0 })
    }

    pub fn push(&mut self, Output { head, pairs, tail }: Output) -> Result<(), String> {
        self.open.extend(head.0);
        if self.open.len() > RECORD_BYTES_MAX {
            return Err(format!("a record is longer than {} MiB; choose a finer --split", RECORD_BYTES_MAX >> 20));
        }
        let Some(tail) = tail else { return Ok(()) };
        let record = std::mem::replace(&mut self.open, tail.0);
        let mut reduce = || {
            self.instance.store.set_fuel(self.fuel)?;
            for (key, value) in self
                .job
                .map(&record, self.fuel)?
                .into_iter()
                .chain(pairs.iter().map(|(key, value)| (key.0.clone(), *value)))
            {
                self.bytes += self.instance.add(&mut self.pairs, key, value)?;
            }
            Ok(())
        };
        reduce().map_err(|error| explain(&error))?;
        if self.bytes > RESULT_BYTES_MAX {
            Err(format!("the result exceeds {} GiB", RESULT_BYTES_MAX >> 30))
        } else {
            Ok(())
        }
    }

    pub fn finish(mut self) -> Result<Pairs, String> {
        self.push(Output { tail: Some(Base64::default()), ..Output::default() })?;
        Ok(self.pairs)
    }
}
