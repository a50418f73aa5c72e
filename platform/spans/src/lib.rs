//! Trace contexts, sampling, and the export of spans by OTLP.
