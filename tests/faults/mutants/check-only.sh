#!/usr/bin/env bash
# A RUSTC_WORKSPACE_WRAPPER with which `cargo build` checks our crates, and generates no code for them. `cargo check` would
# first check every dependency again, although the product's build has compiled them all.
case " $* " in
  # The build runs these.
  *" --crate-type proc-macro "* | *" --crate-name build_script_build "*) exec "$@" ;;
esac

arguments=()
for argument; do
  case $argument in
    --emit=*) argument=--emit=dep-info,metadata ;;
    quorate_*=*.rlib) argument=${argument%.rlib}.rmeta ;;
  esac
  arguments+=("$argument")
done
exec "${arguments[@]}"
