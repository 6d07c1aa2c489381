#include "remote/certificate.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/duration.h"

int certificate_file_ends(const char *path, int64_t *ret_first_us, int64_t *ret_last_us)
{
    owned(fclose) FILE *file = fopen(path, "re");
    int64_t first_us = INT64_MAX, last_us = INT64_MIN;

    if (!file)
        return -errno;
    for (X509 *each; (each = PEM_read_X509(file, NULL, NULL, (void *)"")); X509_free(each)) {
        struct tm end;
        if (!ASN1_TIME_to_tm(X509_get0_notAfter(each), &end))
            continue;
        int64_t end_us = (int64_t)timegm(&end) * SECOND_US;
        first_us = end_us < first_us ? end_us : first_us;
        last_us = end_us > last_us ? end_us : last_us;
    }
    ERR_clear_error();
    if (first_us > last_us)
        return -ENODATA;
    *ret_first_us = first_us;
    *ret_last_us = last_us;
    return 0;
}
