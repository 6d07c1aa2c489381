#!/bin/sh
# list-licences.sh DOC_DIR FILE...: describe these third-party files in DOC_DIR/THIRD-PARTY.tsv, and copy their
# copyright files. Each FILE is a link to a file of this system. What Debian's database or licences.txt lacks is "unknown".
set -eu
doc=$1
shift
mkdir -p "$doc"
# The database may list a file under /lib, which is a link to /usr/lib.
owners=$(realpath "$@" | sed 'p;s|^/usr||' | xargs -d '\n' dpkg-query -S 2>/dev/null | grep -v '^diversion' || :)
owners="$owners
ca-certificates: /etc/ssl/certs/ca-certificates.crt"
packages=$(dpkg-query -W -f '${binary:Package} ${source:Package} ${source:Version}\n' 2>/dev/null || :)

describe() {
    package=$(echo "$owners" | awk -F ': ' -v path="$(realpath "$1")" '$2 == path || "/usr" $2 == path { print $1; exit }')
    read -r source version <<END
$(echo "$packages" | awk -v package="$package" '$1 == package { print $2, $3 }')
END
    case $source in gcc-*) key=gcc ;; *) key=${source:-unknown} ;; esac
    licence=$(sed -n "s/^$key  *//p" "$(dirname "$0")/licences.txt")
    copyright=${package%:*}/copyright
    install -D -m 644 "/usr/share/doc/$copyright" "$doc/$copyright" 2>/dev/null || copyright=unknown
    printf '%s\t%s\t%s\t%s\t%s\n' "${1##*/}" "${source:-unknown}" "${version:-unknown}" "${licence:-unknown}" "$copyright"
}

{
    echo '# These files are unmodified copies from the Debian packages below. You may replace them with your own builds.'
    echo '# The sources of those under the GPL, LGPL or MPL come with each release, as waferd-VERSION-library-sources-ARCH.tar.'
    printf '# file\tsource package\tversion\tlicence\tcopyright file\n'
    for file; do describe "$file"; done
} >"$doc/THIRD-PARTY.tsv"
# The copyright files refer to these full texts.
[ ! -d /usr/share/common-licenses ] || cp -RL /usr/share/common-licenses "$doc/.."
