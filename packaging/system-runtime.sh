# system-runtime.sh - sourced by the scripts that choose the libraries of the portable archive.
# shellcheck shell=sh

# prefer_system_runtime DIR: make ldd find Debian's libstdc++ and libgcc_s, through links in DIR.
# A compiler from elsewhere may put its own copies first. Only Debian's libraries need them, and only
# Debian's copies have a source package that a release can include.
prefer_system_runtime() {
    architecture=$(dpkg --print-architecture 2>/dev/null) || return 0
    for file in $(dpkg-query -L "libstdc++6:$architecture" "libgcc-s1:$architecture" | grep '\.so\.[0-9.]*$'); do
        [ -L "$file" ] || ln -s "$file" "$1/$(basename "$file" | cut -d . -f 1-3)" # under its soname
    done
    export LD_LIBRARY_PATH="${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}$1"
}
