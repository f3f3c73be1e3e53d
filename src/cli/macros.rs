//! Macros for command boilerplate: help examples, JSON objects and requests.

/// The examples in a command's help, with remarks: `examples! { "lifeboat version": "Show the version." }`.
macro_rules! examples {
    ($($command:literal: $remark:literal),+ $(,)?) => {
        concat!("Examples:", $("\n  ", $command, "\n      ", $remark),+)
    };
}

/// An object for a JSON document, with fields in order: `object! { schema: "lifeboat.version/1", version }`.
macro_rules! object {
    ($($(#[$attribute:meta])* $name:ident $(: $value:expr)?),* $(,)?) => {{
        // Each field's type is a generic parameter, so that it need not be written.
        #[allow(non_camel_case_types)]
        let object = {
            #[derive(serde::Serialize)]
            struct Object<$($name),*> { $($(#[$attribute])* $name: $name),* }
            Object { $($name $(: $value)?),* }
        };
        object
    }};
}

/// Copies parsed arguments into the request of a lower layer: `request!(args => Request { host, force })`.
macro_rules! request {
    ($args:expr => $request:path { $($name:ident $(: $value:expr)?),* }) => {{
        $(let $name = request!(@ $args, $name $(, $value)?);)*
        $request { $($name),* }
    }};
    (@ $args:expr, $name:ident) => { Clone::clone(&$args.$name) };
    (@ $args:expr, $name:ident, $value:expr) => { $value };
}
