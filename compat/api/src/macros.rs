//! Shorthand macros for API checks. Each expands to code that compiles only if the API has the stated shape.

/// `name<Generics>(Arguments) -> Result;` calls a function. `.await` after the arguments marks an `async fn`.
macro_rules! functions {
    ($($name:ident $(<$($generic:ty),*>)? ($($argument:ty),*) $(.$await:tt)? $(-> $result:ty)?);* $(;)?) => {
        $(let _ $(: $result)? = $name$(::<$($generic),*>)?($(crate::value::<$argument>()),*)$(.$await)?;)*
    };
}

/// `Type { .. }` or `Type as Trait { .. }` calls methods, which are written as in `functions!`, receiver first.
macro_rules! methods {
    (@of [$owner:ty] $(
        $name:ident $(<$($generic:ty),*>)? ($($argument:ty),*) $(.$await:tt)? $(-> $result:ty)?
    );* $(;)?) => {
        $(let _ $(: $result)? = <$owner>::$name$(::<$($generic),*>)?($(crate::value::<$argument>()),*)$(.$await)?;)*
    };
    (@of [$owner:ty, $trait:path] $(
        $name:ident $(<$($generic:ty),*>)? ($($argument:ty),*) $(-> $result:ty)?
    );* $(;)?) => {
        $(let _ $(: $result)? = <$owner as $trait>::$name$(::<$($generic),*>)?($(crate::value::<$argument>()),*);)*
    };
    ($($owner:ty $(as $trait:path)? { $($methods:tt)* })*) => {
        $(methods! { @of [$owner $(, $trait)?] $($methods)* })*
    };
}

/// `NAME: Type;` reads a constant.
macro_rules! constants {
    ($($name:path: $type:ty;)*) => {
        $(let _: $type = $name;)*
    };
}

/// `Alias = Type;` requires two types to be the same.
macro_rules! aliases {
    ($($alias:ty = $type:ty;)*) => {
        $(let _: *const $type = crate::value::<*const $alias>();)*
    };
}

/// `Struct { field: Type }` writes a struct literal, so an added field is an error too.
macro_rules! literals {
    ($($name:ident $(<$($generic:ty),*>)? { $($field:tt: $type:ty),* $(,)? })*) => {
        $(let _: $name$(<$($generic),*>)? = $name { $($field: crate::value::<$type>()),* };)*
    };
}

/// `Struct { field: Type }` reads the public fields of a struct that other crates cannot write as a literal.
macro_rules! fields {
    ($($owner:ty { $($field:tt: $type:ty),* $(,)? })*) => {
        $($(let _: *const $type = &raw const crate::value::<&$owner>().$field;)*)*
    };
}

/// `Enum { Unit, Tuple(Type), Struct { field: Type } }` constructs each variant of a non-exhaustive enum.
macro_rules! variants {
    ($($name:ident $(<$($generic:ty),*>)? {
        $($variant:ident $(($($element:ty),*))? $({ $($field:ident: $type:ty),* })?),* $(,)?
    })*) => {
        $(let _: &[$name$(<$($generic),*>)?] = &[
            $($name::$variant $(($(crate::value::<$element>()),*))? $({ $($field: crate::value::<$type>()),* })?),*
        ];)*
    };
}

/// Like `variants!`, but also matches the enum exhaustively, so an added variant is an error too.
macro_rules! enums {
    ($($name:ident $(<$($generic:ty),*>)? {
        $($variant:ident $(($($elements:tt)*))? $({ $($fields:tt)* })?),* $(,)?
    })*) => {$(
        variants! { $name$(<$($generic),*>)? { $($variant $(($($elements)*))? $({ $($fields)* })?),* } }
        let _ = |it: $name$(<$($generic),*>)?| match it { $($name::$variant { .. } => {})* };
    )*};
}

/// `Type, Type: Trait + Trait;` requires trait implementations.
macro_rules! implements {
    ($(
        $($type:ty),+: $first:ident $(::$rest:ident)* $(<$of:ty>)?
        $(+ $more:ident $(::$tail:ident)* $(<$more_of:ty>)?)*;
    )*) => {$({
        fn check<T: $first$(::$rest)*$(<$of>)? $(+ $more$(::$tail)*$(<$more_of>)?)*>() {}
        $(check::<$type>();)+
    })*};
}
