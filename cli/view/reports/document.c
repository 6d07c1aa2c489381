#include "cli/view/reports/document.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/svg.h"
#include "cli/text/text.h"
#include "cli/view/output.h"
#include "cli/view/page.h"

static const char head[] =
    "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\n"
    "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
    "<meta http-equiv=\"Content-Security-Policy\" "
    "content=\"default-src 'none'; style-src 'unsafe-inline'\">\n<style>\n"
    "body{font:15px/1.5 system-ui,sans-serif;color:#1c2128;background:#fff;max-width:860px;"
    "margin:2em auto;padding:0 1em;overflow-wrap:break-word}\n"
    "h2{font-size:1.25em;margin:1.8em 0 .5em;break-after:avoid}\n"
    "div{overflow-x:auto}svg{max-width:100%;height:auto;margin-top:1em;break-inside:avoid}\n"
    "table{border-collapse:collapse;width:100%;font-size:14px;font-variant-numeric:tabular-nums}\n"
    "th,td{text-align:left;vertical-align:top;padding:.35em .6em;border-bottom:1px solid #d8dee4}\n"
    "th{font-size:12px;color:#57606a}.right{text-align:right}td.right{white-space:nowrap}\n"
    ".good{color:#116329;background:#dafbe1}.bad{color:#a40e26;background:#ffebe9}\n"
    ".active{color:#7d4e00;background:#fff8c5}.faint{color:#57606a;font-size:13px}\n"
    ".bold,.good,.bad,.active{font-weight:600}\n"
    "p.good,p.bad,p.active{padding:.7em 1em;border-left:5px solid;font-size:1.1em}\n"
    "</style>\n";

static const char *const classes[] = {
    [STYLE_NONE] = "",         [STYLE_GOOD] = "good",   [STYLE_BAD] = "bad",
    [STYLE_ACTIVE] = "active", [STYLE_FAINT] = "faint", [STYLE_BOLD] = "bold",
};

static void element(struct document *document, const char *tag, enum style style, bool is_right,
                    const char *text)
{
    buffer_format(&document->html, "<%s", tag);
    if (style != STYLE_NONE || is_right)
        buffer_format(&document->html, " class=\"%s%s\"", classes[style], is_right ? " right" : "");
    buffer_append_text(&document->html, ">");
    svg_text(&document->html, text ? text : "", SIZE_MAX);
    buffer_format(&document->html, "</%s>\n", tag);
}

static void print_folded(const struct screen *screen, enum style style, const char *bullet,
                         const char *text)
{
    owned(free) char *shown = text_display(text, screen->is_utf8);

    printf("%s%s", screen_begin(screen, style), bullet);
    page_fold(screen, shown, text_width(bullet), text_width(bullet));
    printf("%s", screen_end(screen, style));
}

void document_begin(struct document *document, const char *title)
{
    if (!document->is_html) {
        page_heading(document->command, STYLE_BOLD, "%s", title);
        return;
    }
    buffer_append_text(&document->html, head);
    element(document, "title", STYLE_NONE, false, title);
    buffer_append_text(&document->html, "</head><body>\n");
    element(document, "h1", STYLE_NONE, false, title);
}

void document_end(struct document *document)
{
    owned(free) char *html = buffer_text(&document->html);

    if (document->is_html)
        printf("%s</body></html>\n", html);
    buffer_done(&document->html);
}

void document_heading(struct document *document, const char *text)
{
    if (document->is_html) {
        element(document, "h2", STYLE_NONE, false, text);
        return;
    }
    output_line(document->command, "%s", "");
    page_heading(document->command, STYLE_BOLD, "%s", text);
}

void document_line(struct document *document, enum style style, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    owned(free) char *text = text_vformat(format, arguments);
    va_end(arguments);
    if (document->is_html)
        element(document, "p", style, false, text);
    else
        print_folded(&document->command->out, style, "", text);
}

void document_list(struct document *document, char *const *items, size_t count)
{
    if (!document->is_html) {
        for (size_t i = 0; i < count; i++)
            print_folded(&document->command->out, STYLE_NONE, "  - ", items[i]);
        return;
    }
    buffer_append_text(&document->html, "<ul>\n");
    for (size_t i = 0; i < count; i++)
        element(document, "li", STYLE_NONE, false, items[i]);
    buffer_append_text(&document->html, "</ul>\n");
}

void document_chart(struct document *document, const struct chart *chart)
{
    if (document->is_html)
        chart_svg(chart, 1, &document->html);
}

void document_table(struct document *document, const struct column *columns, size_t count)
{
    if (!document->is_html) {
        document->table = table_new(columns, count, &document->command->out);
        return;
    }
    document->columns = columns;
    document->column_count = count;
    document->cell_count = 0;
    buffer_append_text(&document->html, "<div><table><tr>\n");
    for (size_t i = 0; i < count; i++)
        element(document, "th", STYLE_NONE, columns[i].right, columns[i].title);
}

void document_cell(struct document *document, enum style style, const char *text)
{
    if (!document->is_html) {
        table_cell(document->table, style, text);
        return;
    }
    size_t column = document->cell_count++ % document->column_count;
    if (column == 0)
        buffer_append_text(&document->html, "</tr><tr>\n");
    element(document, "td", style, document->columns[column].right, text);
}

void document_table_end(struct document *document)
{
    if (document->is_html)
        buffer_append_text(&document->html, "</tr></table></div>\n");
    else
        table_print(document->table, !command_has(document->command, FLAG_NO_HEADER));
    document->table = table_free(document->table);
}
