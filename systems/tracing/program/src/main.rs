//! Collects traces by OTLP, and draws them.

fn main() {}
