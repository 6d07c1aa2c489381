#include "cli/client/listing.h"

Wafer__Request listing_queues_request(void)
{
    static Wafer__QueueListRequest body = WAFER__QUEUE_LIST_REQUEST__INIT;
    Wafer__Request request = WAFER__REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_QUEUE_LIST;
    request.queue_list = &body;
    return request;
}

Wafer__Request listing_systems_request(void)
{
    static Wafer__SystemListRequest body = WAFER__SYSTEM_LIST_REQUEST__INIT;
    Wafer__Request request = WAFER__REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_SYSTEM_LIST;
    request.system_list = &body;
    return request;
}

int connection_queues(struct connection *connection, Wafer__Response **ret)
{
    Wafer__Request request = listing_queues_request();

    return connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_QUEUES), ret);
}

int connection_systems(struct connection *connection, Wafer__Response **ret)
{
    Wafer__Request request = listing_systems_request();

    return connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_SYSTEMS), ret);
}

static int ask(const struct command *command, enum listing_need need, Wafer__Request request,
               bit_set bodies, Wafer__Response **ret)
{
    return need == LISTING_OPTIONAL ? connection_try(command, &request, bodies, ret)
                                    : connection_ask(command, &request, bodies, ret);
}

int listing_queues(const struct command *command, enum listing_need need, Wafer__Response **ret)
{
    return ask(command, need, listing_queues_request(), BIT(WAFER__RESPONSE__BODY_QUEUES), ret);
}

int listing_systems(const struct command *command, enum listing_need need, Wafer__Response **ret)
{
    return ask(command, need, listing_systems_request(), BIT(WAFER__RESPONSE__BODY_SYSTEMS), ret);
}
