#!/usr/bin/env bash
cd "$(dirname "$0")/.." && exec cargo xtask dist --tuned
