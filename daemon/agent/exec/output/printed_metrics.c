#include "exec/output/printed_metrics.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/output/metric_words.h"

#define BOX_LINE "│" /* between the cells of Lightning's table of test results */
enum { NAME_WORDS = 4, PAIRS_MAX = 2 * LIMIT_METRICS, WRAP_INDENT = 20 };

struct word {
    const char *text;
    size_t length;
    unsigned kinds;
};

/* Words with one space between them. */
struct phrase {
    struct word words[NAME_WORDS];
    size_t count;
    bool is_prose;
    bool follows_value; /* as in "0.31 loss 0.92 acc" */
};

struct pair {
    char name[LIMIT_METRIC_BYTES + 1];
    double value;
    struct word split; /* the last one that the line has named before */
    unsigned kinds;
    bool is_fraction, has_separator;
};

struct scan {
    const char *line;
    struct word split;
    bool is_split_heading; /* it is the line's first word, or no part of a name */
    unsigned kinds;        /* of all words */
    bool has_metric, has_box;
    size_t count;
    struct pair *pairs;
};

static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool is_name_character(char c)
{
    return is_letter(c) || is_digit(c) || c == '_' || c == '/' || c == '.' || c == '-' || c == '@';
}

static const char *after(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

static const char *skip_blanks(const char *text)
{
    while (*text == ' ' || *text == '\t')
        text++;
    return text;
}

/* Skips a time, a path or a file's name, such as "epoch=3-val_loss=0.25.ckpt". */
static const char *skip_token(const char *text)
{
    while (is_name_character(*text) || *text == '=' || *text == ':')
        text++;
    return text;
}

/* Not so in "3ms", "1.2.3", "1,024", "12:30", the "45%|" of a bar, or "0.5 -> 0.4". */
static bool ends_number(const char *end)
{
    if (*end == '%')
        return end[1] != '|';
    if (*end == '.' || *end == ':')
        return !end[1] || end[1] == ' ';
    if (*end == ',')
        return !is_digit(end[1]);
    const char *next = skip_blanks(end);
    return !is_name_character(*end) && !after(next, "->") && !after(next, "-->") &&
           !after(next, "→");
}

/* The percentage of "9870/10000 (99%)" is rounded, so two runs would tie. */
static double exact_percent(const char *fraction, double printed)
{
    char *slash;
    double part = strtod(fraction, &slash), exact = 100 * part / strtod(slash + 1, NULL);

    return fabs(exact - printed) < 1 ? exact : printed;
}

/* Returns the end of the number, or NULL. */
static const char *read_number(const char *text, struct pair *ret)
{
    const char *digits = text + (*text == '-' || *text == '+'), *rest = digits;
    char *end;

    while (is_digit(*rest))
        rest++;
    const char *share =
        rest > digits && *rest == '/' ? rest + 1 + strspn(rest + 1, "0123456789 ") : "";
    if (*share == '(' && share[1 + strspn(share + 1, "0123456789. ")] == '%') {
        rest = read_number(skip_blanks(share + 1), ret);
        if (rest)
            ret->value = exact_percent(text, ret->value);
        return rest;
    }
    bool is_word =
        rest == digits && (strncasecmp(rest, "nan", 3) == 0 || strncasecmp(rest, "inf", 3) == 0);
    if ((rest == digits && *rest != '.' && !is_word) || (*rest | 0x20) == 'x')
        return NULL;
    ret->value = strtod(text, &end);
    if (end == text || !ends_number(end))
        return NULL;
    ret->is_fraction = end > rest || *skip_blanks(end) == '%';
    return end;
}

/* Reads what follows a name. Returns the end of its number, or NULL. */
static const char *read_value(struct scan *scan, const char *text, struct pair *ret)
{
    static const char *const wrappers[] = { "tensor(", "np.float64(", "np.float32(" };
    const char *at = skip_blanks(text + (*text == '\'' || *text == '"')), *box;

    if (*at == '(')
        at = skip_blanks(after(at, "(%)") ?: at);
    box = *at == BOX_LINE[0] ? after(at, BOX_LINE) : NULL;
    scan->has_box |= box != NULL;
    ret->has_separator = box || *at == ':' || *at == '=';
    if (!ret->has_separator)
        return at > text && at[-1] != '\'' && at[-1] != '"' ? read_number(at, ret) : NULL;
    at = skip_blanks(box ?: at + 1);
    at += *at == '\'' || *at == '"';
    for (size_t i = 0; i < ELEMENTS(wrappers) && is_letter(*at); i++)
        at = after(at, wrappers[i]) ?: at;
    return read_number(at, ret);
}

static bool is_word(struct word word, const char *text)
{
    return word.length == strlen(text) && strncasecmp(word.text, text, word.length) == 0;
}

static struct word read_word(const char *text)
{
    struct word word = { .text = text };

    while (is_name_character(text[word.length]))
        word.length++;
    /* "Top 5 accuracy" and "class 3 accuracy" are not "accuracy". */
    if (text[word.length] == ' ' && (is_word(word, "top") || is_word(word, "class"))) {
        size_t digits = strspn(text + word.length + 1, "0123456789");
        if (digits && text[word.length + 1 + digits] != '.')
            word.length += 1 + digits;
    }
    word.kinds = metric_words(text, word.length);
    return word;
}

static bool is_plain_word(struct word word)
{
    for (size_t i = 0; i < word.length; i++)
        if (!is_letter(word.text[i]))
            return i + 1 == word.length && word.text[i] == '.';
    return true;
}

static void add_word(struct scan *scan, struct phrase *phrase, struct word word)
{
    scan->kinds |= word.kinds;
    if (word.kinds & WORD_SPLIT && is_plain_word(word)) {
        scan->split = word;
        scan->is_split_heading = true;
    }
    if (word.kinds == WORD_FILLER)
        phrase->count = 0;
    else if (word.kinds == WORD_PROSE || phrase->count == NAME_WORDS)
        phrase->is_prose = true;
    else
        phrase->words[phrase->count++] = word;
}

/* False if the phrase is no name. Two unknown words may be a person's name. */
static bool name_pair(const struct phrase *phrase, struct pair *pair)
{
    size_t length = 0, unknown_count = 0;

    pair->kinds = 0;
    for (size_t i = 0; i < phrase->count; i++) {
        struct word word = phrase->words[i];
        word.length -= word.text[word.length - 1] == '.'; /* "Val. Acc." */
        if (length + word.length + (i > 0) > LIMIT_METRIC_BYTES)
            return false;
        if (i > 0)
            pair->name[length++] = '_';
        memcpy(pair->name + length, word.text, word.length);
        length += word.length;
        pair->kinds |= word.kinds;
        unknown_count += word.kinds == WORD_UNKNOWN;
    }
    pair->name[length] = '\0';
    bool is_lowered = phrase->count > 1 || strcasecmp(pair->name, "loss") == 0 ||
                      strcasecmp(pair->name, "eval_loss") == 0;
    for (char *c = pair->name; *c; c++)
        *c = (char)(*c == ' ' ? '_' : is_lowered ? tolower((unsigned char)*c) : *c);
    return phrase->count > 0 && unknown_count < 2;
}

static void add_pair(struct scan *scan, const struct phrase *phrase, struct pair *pair)
{
    if (phrase->is_prose || !name_pair(phrase, pair))
        return;
    unsigned last = phrase->words[phrase->count - 1].kinds;
    bool is_known = pair->kinds & (WORD_METRIC | WORD_AMBIGUOUS);
    bool is_loss = strcmp(pair->name, "loss") == 0;

    /* "Epoch 3 | Val Acc: 0.9 | Loss: 0.3" has the training's loss. */
    pair->split = is_loss && !scan->is_split_heading ? (struct word){} : scan->split;
    if (pair->kinds & WORD_SPLIT || strcasecmp(pair->name, "lr") == 0)
        pair->split = (struct word){};
    if (pair->kinds & WORD_SPLIT && pair->kinds & ~(WORD_SPLIT | WORD_COUNTER))
        scan->is_split_heading &= scan->split.text == scan->line + strspn(scan->line, "[ |\t");
    if (pair->kinds & (WORD_SETTING | WORD_RECORD) || scan->count == PAIRS_MAX)
        return;
    if (!is_known && (!(pair->kinds & WORD_UNKNOWN) || last & WORD_COUNTER))
        return;
    /* Without a separator, only "valid ppl 5.2" is certain, and not "loss decreased 0.1". */
    if (!pair->has_separator && (!(last & (WORD_METRIC | WORD_AMBIGUOUS)) || phrase->follows_value))
        return;
    scan->has_metric |= pair->kinds & WORD_METRIC && (pair->is_fraction || pair->has_separator);
    if (pair->has_separator || pair->is_fraction)
        scan->pairs[scan->count++] = *pair;
}

/* Whether the line has a count such as "[ 10/196]". */
static bool counts_batches(const char *line)
{
    for (const char *at = line; (at = strchr(at, '[')); at++) {
        const char *slash = at + 1 + strspn(at + 1, "0123456789 ");
        if (*slash == '/' && is_digit(slash[-1]) &&
            slash[1 + strspn(slash + 1, "0123456789 ")] == ']')
            return true;
    }
    return false;
}

/* The meters of timm, torchvision and PyTorch's examples print the batch's value, and then the
 * average so far: "[ 10/196] Acc@1 50.00 ( 51.00)". Elsewhere such a number may be a deviation. */
static const char *read_average(const struct scan *scan, const char *end, struct pair *pair)
{
    const char *open = skip_blanks(end);
    struct pair average;

    if (*open != '(' || !counts_batches(scan->line))
        return end;
    const char *close = read_number(skip_blanks(open + 1), &average);
    if (!close || *close != ')')
        return end;
    pair->value = average.value;
    return close;
}

static void find_pairs(struct scan *scan)
{
    struct phrase phrase = {};
    struct pair pair;

    for (const char *at = scan->line; *at;) {
        if (!is_letter(*at)) {
            const char *start = at;
            at = is_name_character(*at) ? skip_token(at) : at + 1;
            phrase.count = 0;
            phrase.is_prose = false;
            phrase.follows_value = *at == ' ' && is_letter(at[1]) &&
                                   (start == scan->line || start[-1] == ' ') && is_digit(*start) &&
                                   read_number(start, &pair) && pair.is_fraction;
            at += phrase.follows_value;
            continue;
        }
        struct word word = read_word(at);
        add_word(scan, &phrase, word);
        at += word.length;
        const char *end = read_value(scan, at, &pair);
        if (end) {
            end = read_average(scan, end, &pair);
            add_pair(scan, &phrase, &pair);
        }
        if (end && !(phrase.follows_value && !pair.has_separator))
            at = end;
        else if (*at == '=')
            at = skip_token(at);
        else if (*at == ' ' && is_letter(at[1]))
            at++;
    }
}

/* Whether a pair may add its name. Any pair updates a name that is there: tqdm prints 1.0 as "1".
 */
static bool is_metric(const struct pair *pair, bool is_report, bool is_about_record)
{
    bool has_split = pair->kinds & WORD_SPLIT, is_plain = !(pair->kinds & WORD_UNKNOWN);

    if (pair->kinds & WORD_METRIC)
        return is_about_record ? is_plain && (pair->is_fraction || is_report)
                               : pair->is_fraction || has_split || is_report;
    if (pair->kinds & WORD_AMBIGUOUS && is_plain && (has_split || is_report))
        return pair->is_fraction || is_report;
    return pair->is_fraction && !is_about_record && (is_report || pair->kinds & WORD_VALIDATION);
}

/* Whether `value` follows a separator, and a word that may end the name of a metric. */
static bool follows_name(const char *line, const char *value)
{
    const char *end = value;
    bool has_separator = false;

    for (; end > line && !is_letter(end[-1]) && !is_digit(end[-1]); end--)
        has_separator |= end[-1] == ':' || end[-1] == '=' || end[-1] == BOX_LINE[0];
    const char *start = end;
    while (has_separator && start > line && is_name_character(start[-1]))
        start--;
    return start < end && is_letter(*start) &&
           !(metric_words(start, (size_t)(end - start)) & (WORD_SETTING | WORD_RECORD));
}

/* A quick test, which spares most lines of a job that does not train the cost of their words. */
static bool may_have_pair(const char *line)
{
    bool has_letter = false;

    for (const char *at = line; *at; at++) {
        has_letter |= is_letter(*at);
        if (!is_digit(*at) || (at > line && is_letter(at[-1])))
            continue;
        const char *start = at;
        while (is_digit(at[1]))
            at++;
        bool is_fraction = (at[1] == '.' && is_digit(at[2])) || at[1] == '%';
        if (has_letter && (is_fraction || follows_name(line, start)))
            return true;
    }
    return has_letter && (strstr(line, "nan") || strstr(line, "NaN") || strstr(line, "inf") ||
                          strstr(line, "Inf"));
}

static bool read_line(struct latest *latest, const char *line, bool is_rich_bar)
{
    struct pair pairs[PAIRS_MAX];
    struct scan scan = { .line = line, .pairs = pairs };
    bool has_taken = false;

    if (may_have_pair(line))
        find_pairs(&scan);
    if (!scan.count || scan.kinds & WORD_NO_REPORT)
        return false;
    bool is_bar = strstr(line, "it/s") || strstr(line, "s/it") || strstr(line, "s/step");
    bool is_report =
        is_rich_bar || (scan.has_metric && (is_bar || scan.kinds & (WORD_COUNTER | WORD_SPLIT))) ||
        (is_bar && strstr(line, " v_num=")) || (scan.has_box && scan.kinds & WORD_SPLIT);

    for (const struct pair *pair = pairs; pair < pairs + scan.count; pair++) {
        char split[LIMIT_METRIC_BYTES + 1] = "";
        for (size_t i = 0; i < pair->split.length && is_letter(pair->split.text[i]); i++)
            split[i] = (char)tolower((unsigned char)pair->split.text[i]);
        has_taken |= latest_take_printed(
            latest, &(struct printed_metric){
                        .name = pair->name,
                        .split = split,
                        .value = pair->value,
                        .is_evaluation = pair->split.kinds & (WORD_VALIDATION | WORD_TEST),
                        .is_common = !(pair->kinds & WORD_UNKNOWN),
                        .may_be_new = is_metric(pair, is_report, scan.kinds & WORD_RECORD),
                    });
    }
    return has_taken;
}

static void keep_last_name(struct printed_metrics *self, const char *line)
{
    const char *end = line + strlen(line);

    while (end > line && end[-1] == ' ')
        end--;
    const char *start = end;
    while (start > line && start[-1] != ' ')
        start--;
    bool is_name = end > start && end[-1] == ':' && (size_t)(end - start) < sizeof(self->name);
    snprintf(self->name, sizeof(self->name), "%.*s", is_name ? (int)(end - start) : 0, start);
}

bool printed_metrics_read(struct printed_metrics *self, struct latest *latest, const char *line)
{
    bool continues = self->is_in_bar && strspn(line, " ") >= WRAP_INDENT;

    /* Lightning prints its metrics after "0:00:01 • 0:00:00 174.86it/s". */
    self->is_in_bar = continues || (strstr(line, " • ") && strstr(line, "it/s"));
    if (!self->is_in_bar)
        return read_line(latest, line, false);
    owned(free) char *joined = text_format("%s%s", continues ? self->name : "", line);
    keep_last_name(self, line);
    return read_line(latest, joined, true);
}
