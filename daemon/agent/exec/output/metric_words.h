/* metric_words — what the words of a printed name say about its number.
 *
 * A name's words are its parts between any of `_ / . - @`, in any case. Digits at the end of a word
 * do not count, so that "acc1" is "acc". */
#ifndef WAFERD_EXEC_OUTPUT_METRIC_WORDS_H
#define WAFERD_EXEC_OUTPUT_METRIC_WORDS_H

#include <stddef.h>

enum metric_word {
    WORD_UNKNOWN = 1 << 0,
    WORD_METRIC = 1 << 1,     /* loss, accuracy */
    WORD_AMBIGUOUS = 1 << 2,  /* score, precision: also a setting, or a field of the data */
    WORD_TRAINING = 1 << 3,   /* train */
    WORD_VALIDATION = 1 << 4, /* val, eval */
    WORD_TEST = 1 << 5,
    WORD_QUALIFIER = 1 << 6,  /* best, mean */
    WORD_COUNTER = 1 << 7,    /* epoch, step */
    WORD_SETTING = 1 << 8,    /* size, weight, time: the number is no result */
    WORD_RECORD = 1 << 9,     /* patient, id: the line may describe a person */
    WORD_PROSE = 1 << 10,     /* with, from */
    WORD_FILLER = 1 << 11,    /* INFO, and: precedes a name, and is no part of it */
    WORD_NO_REPORT = 1 << 12, /* warning, Namespace: the line reports no results */

    WORD_SPLIT = WORD_TRAINING | WORD_VALIDATION | WORD_TEST,
};

/* The union of the kinds of a name's words. */
unsigned metric_words(const char *name, size_t length);

#endif
