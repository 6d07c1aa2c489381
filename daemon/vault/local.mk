# daemon/vault — checkpoints and logs in a directory
noinst_LIBRARIES += libvault.a
libvault_a_SOURCES = \
  daemon/vault/anchor.c daemon/vault/anchor.h \
  daemon/vault/brief.c daemon/vault/brief.h \
  daemon/vault/checkpoint.c \
  daemon/vault/content.c daemon/vault/content.h \
  daemon/vault/directory.c daemon/vault/directory.h \
  daemon/vault/encryption.c daemon/vault/encryption.h \
  daemon/vault/envelope.c daemon/vault/envelope.h \
  daemon/vault/floor.c \
  daemon/vault/inside.h \
  daemon/vault/keyring.c daemon/vault/keyring.h \
  daemon/vault/log.c \
  daemon/vault/log_merge.c \
  daemon/vault/purge.c daemon/vault/purge.h \
  daemon/vault/remote.c \
  daemon/vault/space.c daemon/vault/space.h \
  daemon/vault/stream.c \
  daemon/vault/vault.c daemon/vault/vault.h

# What programs and tests link to have a vault, before the libraries of base.
VAULT_LIBS = libvault.a $(MODEL_LIBS)
