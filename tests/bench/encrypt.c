/* The rate of writing an encrypted shard, divided by that of one secretstream and write().
 * Neither side hashes or syncs, which would hide the difference. Prints one figure for main.sh. */
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>

#include "measure.h"
#include "vault/content.h"
#include "vault/encryption.h"

enum { BLOCK_BYTES = 256 << 10, BLOCKS = 512, MIB = BLOCKS / 4, PAIRS = 9 };

static uint8_t block[BLOCK_BYTES];

static double vault_seconds(struct vault *vault)
{
    owned(content_close) struct content content =
        content_of_shard(vault, &(struct vault_place){ .job = 1 }, 0);
    double start = now_s();

    if (content_open(&content, AT_FDCWD, "shard", O_RDWR | O_CREAT | O_EXCL) < 0 ||
        unlink("shard") < 0 || content_encrypt(&content) < 0)
        give_up("cannot create the shard");
    for (int i = 1; i <= BLOCKS; i++)
        if (content_append(&content, block, sizeof(block), i == BLOCKS) < 0)
            give_up("cannot write the shard");
    return now_s() - start;
}

static double libsodium_seconds(void)
{
    static uint8_t out[BLOCK_BYTES + crypto_secretstream_xchacha20poly1305_ABYTES];
    crypto_secretstream_xchacha20poly1305_state state;
    double start = now_s();
    owned(fd_close) int fd = open("stream", O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    unlink("stream");
    crypto_secretstream_xchacha20poly1305_init_push(&state, out, block);
    for (int i = 0; i < BLOCKS; i++) {
        crypto_secretstream_xchacha20poly1305_push(&state, out, NULL, block, sizeof(block), NULL, 0,
                                                   0);
        if (write(fd, out, sizeof(out)) != sizeof(out))
            give_up("cannot write the stream");
    }
    return now_s() - start;
}

int main(int argc, char **argv)
{
    owned(vault_close) struct vault *vault = NULL;
    double ours[PAIRS], theirs[PAIRS], ratios[PAIRS];
    struct diag diag = { "usage: encrypt NEW_DIRECTORY" };

    if (argc != 2 || vault_open(argv[1], &vault, &diag) < 0 || chdir(argv[1]) < 0 ||
        keyring_create(KEYRING_NAME, NULL, &diag) < 0)
        give_up("%s", diag.text);
    vault_set_key_path(vault, KEYRING_NAME);
    randombytes_buf(block, sizeof(block));
    for (int i = 0; i < PAIRS; i++) {
        ours[i] = MIB / vault_seconds(vault);
        theirs[i] = MIB / libsodium_seconds();
        ratios[i] = ours[i] / theirs[i];
    }
    printf("{\"name\": \"encrypt_vs_libsodium\", \"value\": %.3f, \"unit\": \"ratio\", \"limit\": "
           "null, "
           "\"note\": \"median of %d pairs; %.0f against %.0f MiB/s\"}\n",
           percentile(ratios, PAIRS, 50), PAIRS, percentile(ours, PAIRS, 50),
           percentile(theirs, PAIRS, 50));
    return 0;
}
