/* teams — a world with --teams: three users work in three projects, which they join and leave, and
 * the quotas are lowered and restored. The directory has outages, groups are replaced, and
 * roles.yaml gets typos, names a deleted group or loses a binding. One user may keep a session with
 * old groups. Root is the administrator.
 *
 * teams.c has the site, team_requests.c what the users ask, and team_checks.c the invariants. */
#ifndef WAFERD_TESTS_DST_TEAMS_H
#define WAFERD_TESTS_DST_TEAMS_H

#include "world.h"

/* The projects are a, b and c. The leader may also change the other users' jobs in project a. */
enum { FIRST_MEMBER = 1001, MEMBERS = 3, OLD_SESSION_USER = 1002, LEADER = 1003, PROJECTS = 3 };

/* Whether the project has no binding. Every user then counts as a member. */
bool teams_is_open(const struct world *world, const char *project);
/* Whether the user's requests may have groups that the user has left. */
bool teams_has_old_session(const struct world *world, uid_t uid);
bool teams_is_member(const struct world *world, uid_t uid, const char *project);
/* Whether the controller has started during the current outage. It then knows only the stored
 * groups, which decide only about jobs on datasets. */
bool teams_is_blind(const struct world *world);
size_t teams_groups(const struct world *world, uid_t uid, gid_t ret[static PROJECTS + 1]);
size_t teams_session_groups(struct world *world, uid_t uid, gid_t ret[static PROJECTS + 1]);
struct quota_rules teams_quotas(const struct world *world);
void teams_set_rules(const struct world *world, struct core *core);
/* Call this after that, once the controller has loaded its state. */
void teams_look_up(struct world *world);
/* Sometimes change a membership, the quotas, the roles or the directory, and tell the controller.
 */
void teams_change(struct world *world);
void *teams_parse(const ProtobufCMessageDescriptor *type, const char *yaml);

/* A request of the client. Except for root, this also chooses the client's user. */
Wafer__Request *teams_make_request(struct world *world, struct client *client);
/* In the calm, root stops each service, which would otherwise run for ever. NULL: none runs. */
Wafer__Request *teams_make_help(struct world *world);
/* A kind of request that is neither drawn nor listed as unable to change a job, or NULL. */
const char *teams_unknown_request(void);

void teams_note_reply(const Wafer__Request *request, const Wafer__Response *response);
/* A kind of request that is drawn, and that no world has accepted so far; or NULL. */
const char *teams_unaccepted_request(void);

/* Call this before the ledger gets the record. */
void teams_check_record(struct world *world, const Wafer__Record *record);
void teams_check_step(struct world *world);
/* Call this after the step that follows a successful lookup. */
void teams_check_lookup(struct world *world);

#endif
