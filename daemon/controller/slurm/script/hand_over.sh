#!/bin/bash
# The program gets the exported functions, and the variables that the set-up command has changed.
# The shells between here and the agent drop some names, so each entry travels as the value of
# another variable.
# W_SET_ is SETUP_ENTRY_PREFIX of model/program_resources.h.
w_count=0
while IFS= read -rd '' entry; do
    name=${entry%%=*}
    [[ $name != @(|_|PWD|SHLVL|W_*) && ${w_before[$name]-} != "$entry" ]] || continue
    export "W_SET_$((w_count += 1))=$entry"
done < <(command -p env -0)
