/* s3_credentials — the controller's S3 credentials, from a file, a program or the environment. */
#ifndef WAFERD_VAULT_STORE_S3_CREDENTIALS_H
#define WAFERD_VAULT_STORE_S3_CREDENTIALS_H

#include "io/credential.h"
#include "site.pb-c.h"

struct s3_credentials { /* the caller wipes them */
    char key_id[256], secret[256];
    char token[CREDENTIAL_SIZE]; /* or "" */
};

/* A file is read on each call. What a `credential_process` prints is kept for half of its remaining
 * life, at most 15 minutes, and until it expires if the program then fails. Any thread may call. */
int s3_credentials_read(const Wafer__CheckpointStore *config, struct s3_credentials *ret,
                        struct diag *diag);
/* The server has refused a request, so run the program again soon. */
void s3_credentials_doubt(void);

#endif
