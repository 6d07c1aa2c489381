#include "exec/output/metric_words.h"

#include <assert.h>
#include <ctype.h>
#include <stdint.h>
#include <string.h>

#include "base/memory.h"

enum {
    SLOTS = 2048,
    ID_DIGITS = 4, /* a longer number in a name is an ID, except in "recall@1000" */
};

static const struct {
    enum metric_word kind;
    const char *words;
} vocabulary[] = {
    { WORD_METRIC,
      "loss losses acc accuracy f1 auc auroc auprc aucpr ppl perplexity bpc bpb nll elbo bleu "
      "sacrebleu rouge rougel rougelsum meteor chrf cider wer cer eer mae mse rmse rmsle mape "
      "smape "
      "r2 iou miou dice psnr ssim lpips fid ndcg mrr mcc pearson pearsonr spearman spearmanr "
      "crossentropy logloss recall reward" },
    { WORD_AMBIGUOUS,
      "precision prec rec score error err top map ap ar em kl kld entropy return cost kappa corr "
      "correlation sensitivity specificity lr learning rate grad norm mfu" },
    { WORD_TRAINING, "train training trn" },
    { WORD_VALIDATION, "val valid validation validating eval evaluation evaluating dev" },
    { WORD_TEST, "test testing" },
    { WORD_QUALIFIER, "best avg average mean final total running macro micro weighted balanced" },
    { WORD_COUNTER, "epoch step iter iteration episode batch round" },
    { WORD_SETTING,
      "size weight weights coef coeff lambda alpha beta gamma scale factor threshold thresh target "
      "tol tolerance delta eps margin smoothing decay momentum dropout clip split frac fraction "
      "ratio pct interval every freq patience steps epochs iters batches samples examples images "
      "num no number count len length seed version port pid rank time runtime elapsed eta duration "
      "took s ms sec secs second seconds minutes mem memory mb gb bytes flos" },
    { WORD_RECORD, "id uid mrn ssn patient subject participant customer user account name age" },
    { WORD_PROSE, "with from to of the is was are at on in by for than if not a" },
    { WORD_FILLER, "info debug and finished done completed complete" },
    { WORD_NO_REPORT, "warning warn userwarning futurewarning namespace args arguments config" },
};

static uint64_t hash_of(const char *word, size_t length)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < length; i++)
        hash = (hash ^ (unsigned char)(word[i] | 0x20)) * 0x100000001b3 + 1;
    return hash;
}

struct slot {
    uint64_t hash;
    enum metric_word kind; /* 0: the slot is free */
};

/* A hash table, because a job may print millions of lines. */
static struct slot *slot_of(const char *word, size_t length)
{
    static struct slot slots[SLOTS];
    uint64_t hash = hash_of(word, length);
    size_t i = (hash ^ hash >> 32) % SLOTS;

    while (slots[i].kind && slots[i].hash != hash)
        i = (i + 1) % SLOTS;
    slots[i].hash = hash;
    return &slots[i];
}

static void fill_slots(void)
{
    for (size_t i = 0; i < ELEMENTS(vocabulary); i++)
        for (const char *word = vocabulary[i].words; *word; word += *word == ' ') {
            size_t length = strcspn(word, " ");
            struct slot *slot = slot_of(word, length);
            assert(!slot->kind);
            slot->kind = vocabulary[i].kind;
            word += length;
        }
}

static bool ends_with(const char *word, size_t length, const char *end)
{
    return length > strlen(end) && strncasecmp(word + length - strlen(end), end, strlen(end)) == 0;
}

static unsigned kind_of(const char *word, size_t length, bool is_cutoff)
{
    size_t letters = length;

    while (letters > 0 && isdigit((unsigned char)word[letters - 1]))
        letters--;
    if (length - letters >= ID_DIGITS && !is_cutoff)
        return WORD_RECORD;
    if (letters == 0)
        return 0;
    unsigned kind = slot_of(word, length)->kind;
    if (!kind && letters < length)
        kind = slot_of(word, letters)->kind;
    if (kind)
        return kind;
    /* valAcc, vloss */
    return ends_with(word, letters, "loss") || ends_with(word, letters, "acc") ||
                   ends_with(word, letters, "accuracy")
               ? WORD_METRIC | WORD_UNKNOWN
               : WORD_UNKNOWN;
}

unsigned metric_words(const char *name, size_t length)
{
    static bool is_filled;
    unsigned kinds = 0;

    if (!is_filled)
        fill_slots();
    is_filled = true;
    for (size_t start = 0, end = 0; start < length; start = ++end) {
        while (end < length && isalnum((unsigned char)name[end]))
            end++;
        unsigned kind = kind_of(name + start, end - start, start > 0 && name[start - 1] == '@');
        /* A single letter beside other words names a part of the model, as in "loss_a". */
        kinds |= end - start == 1 && length > 1 && kind == WORD_PROSE ? WORD_UNKNOWN : kind;
    }
    return kinds;
}
