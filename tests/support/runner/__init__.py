"""Runs the steps that tests/steps.sh defines. `./dev test` starts it."""
