# exim.sh - sourced by the tests of mail: the mail server Exim on loopback, with its files in $folder/exim.
# It takes mail only after STARTTLS and a login as waferd with $exim_password.
# It refuses gone@ permanently, and busy@ for as long as $exim/busy exists.
# With $exim/plain it offers no STARTTLS, and with $exim/open it needs no login. A test sets $exim_package before it changes HOME.
# With $exim/strict it requires a full name in EHLO, and with $exim/no_login it offers no login. With $exim/closed it refuses
# every recipient, and with $exim/hostile every connection. With $exim/slow it greets after 12 s, and accepts a message after 35 s.
# shellcheck shell=sh disable=SC1091,SC2154 # the test has $folder and $top_srcdir
. "$top_srcdir/tests/peers/ports.sh"
exim_wrapper='' # a command that enters the server's network namespace
exim_pid='' exim_password='two words:1'

exim_is_installed() { [ -x "$exim_package/usr/sbin/exim4" ] && pkg-config --exists nss_wrapper; }

# exim_prepare: the certificate $exim/server.pem, the configuration and $exim_port.
exim_prepare() {
    exim=$folder/exim exim_port=$(free_port) exim_uid=$(id -u) exim_gid=$(id -g)
    [ "$exim_uid" -ne 0 ] || exim_uid=65534 exim_gid=65534 # Exim delivers nothing as root
    mkdir "$exim" "$exim/boxes"
    cp "$exim_package/usr/sbin/exim4" "$exim"
    chmod 755 "$exim/exim4"
    find "$exim_package" -path '*-linux-*' -name 'lib*.so.*' -exec cp -a -t "$exim" {} +
    # Debian's build looks up this account at its start.
    printf 'root:x:0:0::/:/bin/false\nDebian-exim:x:%s:%s::/:/bin/false\n' "$exim_uid" "$exim_gid" >"$exim/passwd"
    printf 'root:x:0:\nDebian-exim:x:%s:\n' "$exim_gid" >"$exim/group"
    cat >"$exim/exim.conf" <<END
primary_hostname = mail.test
exim_path = $exim/exim4
spool_directory = $exim/spool
log_file_path = $exim/%s.log
local_interfaces = 127.0.0.1
daemon_smtp_ports = $exim_port
deliver_drop_privilege = true
keep_environment = ^NSS_WRAPPER_
smtp_accept_queue_per_connection = 0
tls_certificate = $exim/server.pem
tls_privatekey = $exim/server.key
tls_advertise_hosts = \${if exists{$exim/plain}{}{*}}
tls_dhparam = none
auth_advertise_hosts = \${if exists{$exim/no_login}{}{*}}
acl_smtp_connect = clients
acl_smtp_helo = greetings
acl_smtp_rcpt = recipients
acl_smtp_data = messages
begin acl
clients:
  deny condition = \${if exists{$exim/hostile}}
       message = go away
  warn condition = \${if exists{$exim/slow}}
       delay = 12s
  accept
greetings:
  deny condition = \${if exists{$exim/strict}}
       !condition = \${if match{\$sender_helo_name}{[.]}}
       message = 504 need a fully qualified host name
  accept
messages:
  warn condition = \${if exists{$exim/slow}}
       delay = 35s
  accept
recipients:
  deny condition = \${if exists{$exim/closed}}
       message = relay not permitted
  deny !authenticated = *
       !condition = \${if exists{$exim/open}}
       message = 530 log in first
  deny local_parts = gone
       message = no such user
  defer local_parts = busy
        condition = \${if exists{$exim/busy}}
  accept
begin routers
everyone:
  driver = accept
  transport = box
begin transports
box:
  driver = appendfile
  directory = $exim/boxes
  envelope_to_add
  maildir_format
begin authenticators
PLAIN:
  driver = plaintext
  server_prompts = :
  server_set_id = \$auth2
  server_condition = \${if and{{eq{\$auth2}{waferd}}{eq{\$auth3}{$exim_password}}}}
END
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mail.test -addext subjectAltName=IP:127.0.0.1 \
        -keyout "$exim/server.key" -out "$exim/server.pem" 2>/dev/null &&
        chown -R "$exim_uid:$exim_gid" "$exim" &&
        chmod go+x "$folder"
}

exim_listens() { $exim_wrapper python3 -c 'import socket, sys; socket.create_connection(("127.0.0.1", sys.argv[1])).close()' "$exim_port"; }

exim_start() {
    set -- env LD_LIBRARY_PATH="$exim" LD_PRELOAD=libnss_wrapper.so NSS_WRAPPER_PASSWD="$exim/passwd" NSS_WRAPPER_GROUP="$exim/group" \
        "$exim/exim4" -C "$exim/exim.conf" -bdf
    [ "$(id -u)" -ne 0 ] || set -- setpriv --reuid "$exim_uid" --regid "$exim_gid" --clear-groups "$@"
    (cd "$exim" && exec $exim_wrapper "$@") >>"$folder/exim.log" 2>&1 </dev/null &
    exim_pid=$!
    within 60 exim_listens
}

exim_stop() {
    [ -z "$exim_pid" ] || { kill -CONT "$exim_pid" && kill "$exim_pid" && wait "$exim_pid"; } 2>/dev/null
    exim_pid=
}

# exim_settings CA_FILE PASSWORD [KEYS]: the key `mail` of a site file.
exim_settings() {
    echo "mail: {server: '127.0.0.1:$exim_port', from: waferd@example.org, domain: example.org, user: waferd, password: $2, ca_file: $1${3:+, $3}}"
}

mails_to() { grep -lsx "Envelope-to: $1" "$exim"/boxes/new/*; }                    # ADDRESS: prints their files
subjects_to() { mails_to "$1" | xargs -r sed -n 's/^Subject: .waferd. //p' | sort; } # ADDRESS
has_mails() { [ "$(mails_to "$1" | wc -l)" -ge "$2" ]; }                           # ADDRESS COUNT
