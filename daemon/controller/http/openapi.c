#include "http/openapi.h"

#include <jansson.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "config.h"
#include "http/routes.h"
#include "model/bind/bind.h"
#include "model/bind/bind_field.h"

static const char *const no_constants[] = { NULL };
static const char *const job_constants[] = { "apiVersion", "wafer/v1", "kind", "Job", NULL };

/* ---- components ---- */

/* A type has one schema as output and another as input. `name` is like "wafer.Job". */
static char *component_name(const char *name, enum bind_schema kind)
{
    return text_format("%s%s", strchr(name, '.') + 1, kind == BIND_SCHEMA_FILE ? "Input" : "");
}

static json_t *pointer_to(const char *name, enum bind_schema kind)
{
    owned(free) char *component = component_name(name, kind);

    return json_sprintf("#/components/schemas/%s", component);
}

static void move_references(json_t *json, enum bind_schema kind)
{
    const char *target = json_string_value(json_object_get(json, "$ref"));

    if (target)
        json_object_set_new(json, "$ref", pointer_to(target, kind));
    for (void *at = json_object_iter(json); at; at = json_object_iter_next(json, at))
        move_references(json_object_iter_value(at), kind);
    for (size_t i = 0; i < json_array_size(json); i++)
        move_references(json_array_get(json, i), kind);
}

/* A YAML file may spell a string as a number or a boolean, and has several spellings of those.
 * Generated clients need not know that. */
static void narrow_strings(json_t *json)
{
    json_t *types = json_object_get(json, "type");
    const char *first = json_string_value(json_array_get(types, 0));
    size_t count = json_array_size(types);

    const char *second = json_string_value(json_array_get(types, 1));
    bool may_be_text = second && strcmp(second, "string") == 0;
    if (may_be_text && strcmp(first, "integer") == 0)
        json_object_set_new(
            json, "pattern",
            json_string(json_object_get(json, "minimum") ? "^[0-9]+$" : "^-?[0-9]+$"));
    if (may_be_text && strcmp(first, "boolean") == 0)
        json_object_set_new(json, "pattern", json_string("^(true|false)$"));
    if (count >= 3 && strcmp(first, "string") == 0)
        json_object_set_new(
            json, "type", count == 3 ? json_string("string") : json_pack("[ss]", "string", "null"));
    for (void *at = json_object_iter(json); at; at = json_object_iter_next(json, at))
        narrow_strings(json_object_iter_value(at));
}

/* Adds the type and all that it contains to `schemas`, and returns a reference to it. */
static json_t *component(json_t *schemas, const ProtobufCMessageDescriptor *type,
                         enum bind_schema kind)
{
    json_t *schema = bind_schema_with(
        type, kind, type == &wafer__job_spec__descriptor ? job_constants : no_constants, true);
    json_t *parts = json_object_get(schema, "$defs");
    owned(free) char *name = component_name(type->name, kind);

    move_references(schema, kind);
    narrow_strings(schema);
    for (void *at = json_object_iter(parts); at; at = json_object_iter_next(parts, at)) {
        owned(free) char *part = component_name(json_object_iter_key(at), kind);
        json_object_set(schemas, part, json_object_iter_value(at));
    }
    json_object_del(schema, "$defs");
    json_object_del(schema, "$schema");
    json_object_set_new(schemas, name, schema);
    return json_pack("{s:o}", "$ref", pointer_to(type->name, kind));
}

/* ---- operations ---- */

static json_t *text_schema(void)
{
    return json_pack("{s:s}", "type", "string");
}

static json_t *digits_schema(void)
{
    return json_pack("{s:s, s:s}", "type", "string", "pattern", "^[0-9]+$");
}

static json_t *content(const char *type, json_t *schema)
{
    return json_pack("{s:{s:o}}", type, "schema", schema);
}

static void add_parameter(json_t *list, const char *name, const char *place, json_t *schema)
{
    json_array_append_new(list,
                          json_pack("{s:s, s:s, s:b, s:o}", "name", name, "in", place, "required",
                                    strcmp(place, "path") == 0, "schema", schema));
}

/* The schema of each parameter, with only its main type. */
static json_t *parameter_schemas(const struct route *route)
{
    const ProtobufCMessageDescriptor *type = route_request_field(route)->descriptor;
    json_auto_t *whole = bind_schema_with(type, BIND_SCHEMA_OUTPUT, no_constants, true);
    json_t *schemas = json_object();

    for (unsigned i = 0; i < type->n_fields; i++) {
        const char *name = type->fields[i].name;
        json_t *schema = json_object_get(json_object_get(whole, "properties"), name);
        json_t *main_type = json_array_get(json_object_get(schema, "type"), 0);
        if (!route_has_parameter(route, name))
            continue;
        if (main_type)
            json_object_set(schema, "type", main_type);
        json_object_set_new(schemas, name,
                            field_is_pairs(&type->fields[i])
                                ? json_pack("{s:s, s:s, s:o}", "description", "KEY=VALUE", "type",
                                            "array", "items", text_schema())
                                : json_incref(schema));
    }
    return schemas;
}

static json_t *job_file_body(json_t *schemas)
{
    json_t *spec = component(schemas, &wafer__job_spec__descriptor, BIND_SCHEMA_FILE);
    json_t *types = content("application/json", spec);

    json_object_update_new(types, content("application/yaml", json_incref(spec)));
    return json_pack("{s:s, s:b, s:o}", "description",
                     "A job file. wafer-job(5) describes each key.", "required", true, "content",
                     types);
}

static void add_input(json_t *operation, json_t *schemas, const struct route *route)
{
    json_auto_t *fields = parameter_schemas(route);
    json_t *list = json_array();
    const char *brace = strchr(route->path, '{');

    json_object_set_new(operation, "parameters", list);
    if (brace) {
        owned(free) char *name = text_copy_length(brace + 1, strcspn(brace + 1, "}"));
        bool is_number = strcmp(name, "id") == 0 || strcmp(name, "uid") == 0;
        add_parameter(list, name, "path", is_number ? digits_schema() : text_schema());
    }
    if (route_takes_key(route))
        add_parameter(list, "Idempotency-Key", "header", text_schema());
    if (route->request == WAFER__REQUEST__BODY_EVENTS)
        add_parameter(list, "Last-Event-ID", "header", digits_schema());
    if (route->request == WAFER__REQUEST__BODY_SUBMIT) {
        json_object_set_new(operation, "requestBody", job_file_body(schemas));
    } else if (route_is_write(route) && route->parameters) {
        json_t *object = json_pack("{s:s, s:O, s:b}", "type", "object", "properties", fields,
                                   "additionalProperties", false);
        json_object_set_new(operation, "requestBody",
                            json_pack("{s:o}", "content", content("application/json", object)));
        return;
    }
    for (void *at = json_object_iter(fields); at; at = json_object_iter_next(fields, at))
        add_parameter(list, json_object_iter_key(at), "query",
                      json_incref(json_object_iter_value(at)));
}

static json_t *json_content(json_t *schemas, const ProtobufCMessageDescriptor *type)
{
    return content("application/json", component(schemas, type, BIND_SCHEMA_OUTPUT));
}

static json_t *responses(json_t *schemas, const struct route *route)
{
    owned(free) char *status = text_format("%u", route_status(route));
    json_t *types = route->document ? json_content(schemas, route->document)
                                    : content("text/plain", text_schema());

    if (route->request == WAFER__REQUEST__BODY_EVENTS)
        json_object_update_new(types, content("text/event-stream", text_schema()));
    json_t *all = json_pack("{s:{s:s, s:o}, s:{s:s, s:o}}", status, "description",
                            route->schema ? route->schema : "Success", "content", types, "default",
                            "description", "wafer.error/v1", "content",
                            json_content(schemas, &wafer__error_item__descriptor));
    if (route->request == WAFER__REQUEST__BODY_EVENTS)
        json_object_set_new(all, "204",
                            json_pack("{s:s}", "description",
                                      "The job has ended, and no event follows Last-Event-ID"));
    return all;
}

char *openapi_text(void)
{
    json_t *paths = json_object(), *schemas = json_object();

    for (const struct route *route = routes; route->method; route++) {
        owned(free) char *path = text_format(API_PREFIX "%s", route->path);
        json_t *operation = json_pack("{s:s, s:s, s:o}", "operationId", route->id, "summary",
                                      route->summary, "responses", responses(schemas, route));
        add_input(operation, schemas, route);
        if (!json_object_get(paths, path))
            json_object_set_new(paths, path, json_object());
        json_object_set_new(json_object_get(paths, path), route_is_write(route) ? "post" : "get",
                            operation);
    }
    json_t *components = json_pack("{s:{s:{s:s, s:s}}, s:o}", "securitySchemes", "token", "type",
                                   "http", "scheme", "bearer", "schemas", schemas);
    json_auto_t *document = json_pack(
        "{s:s, s:{s:s, s:s}, s:[{s:[]}], s:o, s:o}", "openapi", "3.1.0", "info", "title", "Waferd",
        "version", PACKAGE_VERSION, "security", "token", "paths", paths, "components", components);
    return json_dumps(document, JSON_COMPACT);
}
