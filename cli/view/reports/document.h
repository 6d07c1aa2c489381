/* document — headings, paragraphs, tables and charts, as terminal text or as one HTML page.
 *
 * All text is escaped, so it may come from users. The page has no script and loads nothing. */
#ifndef WAFERD_CLI_DOCUMENT_H
#define WAFERD_CLI_DOCUMENT_H

#include "cli/options/command.h"
#include "cli/text/table.h"
#include "cli/view/reports/chart.h"

struct document {
    const struct command *command;
    bool is_html;
    /* Private. */
    struct buffer html;
    struct table *table;
    const struct column *columns;
    size_t column_count, cell_count;
};

void document_begin(struct document *document, const char *title);
void document_end(struct document *document); /* the output is complete after this */

void document_heading(struct document *document, const char *text);
/* In HTML, the styles GOOD, BAD and ACTIVE make a banner. */
void document_line(struct document *document, enum style style, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void document_list(struct document *document, char *const *items, size_t count);
void document_chart(struct document *document, const struct chart *chart); /* only in HTML */

void document_table(struct document *document, const struct column *columns, size_t count);
void document_cell(struct document *document, enum style style, const char *text); /* may be NULL */
void document_table_end(struct document *document);

#endif
