# daemon/common/model — the nouns: schema and text; protobuf-c, libyaml, jansson
noinst_LIBRARIES += libmodel.a
libmodel_a_SOURCES = \
  daemon/common/model/attempt_files.c daemon/common/model/attempt_files.h \
  daemon/common/model/calendar.c daemon/common/model/calendar.h \
  daemon/common/model/code_snapshot.h \
  daemon/common/model/fault.c daemon/common/model/fault.h \
  daemon/common/model/file_index.c daemon/common/model/file_index.h \
  daemon/common/model/given_up.c daemon/common/model/given_up.h \
  daemon/common/model/job_name.c daemon/common/model/job_name.h \
  daemon/common/model/known_key.h \
  daemon/common/model/log_notes.h \
  daemon/common/model/limits.h \
  daemon/common/model/loss_names.h \
  daemon/common/model/message.c daemon/common/model/message.h \
  daemon/common/model/message_pack.c \
  daemon/common/model/percentiles.h \
  daemon/common/model/personal.h \
  daemon/common/model/program_resources.c daemon/common/model/program_resources.h \
  daemon/common/model/relative_time.h \
  daemon/common/model/request.c daemon/common/model/request.h \
  daemon/common/model/rerun_labels.h \
  daemon/common/model/save_rule.h \
  daemon/common/model/shape.c daemon/common/model/shape.h \
  daemon/common/model/token.h \
  daemon/common/model/url.c daemon/common/model/url.h \
  daemon/common/model/view.c daemon/common/model/view.h \
  daemon/common/model/bind/bind.h \
  daemon/common/model/bind/bind_anchors.c daemon/common/model/bind/bind_anchors.h \
  daemon/common/model/bind/bind_check.c \
  daemon/common/model/bind/bind_differ.c \
  daemon/common/model/bind/bind_error.c \
  daemon/common/model/bind/bind_field.c daemon/common/model/bind/bind_field.h \
  daemon/common/model/bind/bind_json.c \
  daemon/common/model/bind/bind_leaves.c \
  daemon/common/model/bind/bind_nearest.c \
  daemon/common/model/bind/bind_parse.c \
  daemon/common/model/bind/bind_place.c \
  daemon/common/model/bind/bind_print.c daemon/common/model/bind/bind_print.h \
  daemon/common/model/bind/bind_read.c \
  daemon/common/model/bind/bind_scalar.c daemon/common/model/bind/bind_scalar.h \
  daemon/common/model/bind/bind_schema.c \
  daemon/common/model/bind/bind_spelling.c daemon/common/model/bind/bind_spelling.h \
  daemon/common/model/bind/bind_text.c daemon/common/model/bind/bind_text.h \
  daemon/common/model/bind/bind_tree.c daemon/common/model/bind/bind_tree.h \
  daemon/common/model/bind/bind_yaml.c \
  daemon/common/model/bind/label.c daemon/common/model/bind/label.h \
  daemon/common/model/bind/priority.c daemon/common/model/bind/priority.h \
  daemon/common/model/data/audit.c daemon/common/model/data/audit.h \
  daemon/common/model/data/confinement.c daemon/common/model/data/confinement.h \
  daemon/common/model/data/data_label.c daemon/common/model/data/data_label.h \
  daemon/common/model/data/host_paths.c daemon/common/model/data/host_paths.h \
  daemon/common/model/data/protections.c daemon/common/model/data/protections.h \
  daemon/common/model/data/provenance.c daemon/common/model/data/provenance.h \
  daemon/common/model/files/data_state.c daemon/common/model/files/data_state.h \
  daemon/common/model/files/inbox.h \
  daemon/common/model/files/originals.h \
  daemon/common/model/files/path_series.c daemon/common/model/files/path_series.h \
  daemon/common/model/files/torn.h \
  daemon/common/model/image/credentials.c \
  daemon/common/model/image/engine_command.c daemon/common/model/image/engine_command.h \
  daemon/common/model/image/image.c daemon/common/model/image/image.h \
  daemon/common/model/job/capability.c daemon/common/model/job/capability.h \
  daemon/common/model/job/job.c daemon/common/model/job/job.h \
  daemon/common/model/job/job_check.c \
  daemon/common/model/job/job_target.c \
  daemon/common/model/job/job_terms.c \
  daemon/common/model/job/list_filter.c daemon/common/model/job/list_filter.h \
  daemon/common/model/job/base_model.c daemon/common/model/job/base_model.h \
  daemon/common/model/job/fetching.c daemon/common/model/job/fetching.h \
  daemon/common/model/job/outputs.c daemon/common/model/job/outputs.h \
  daemon/common/model/job/program.c daemon/common/model/job/program.h \
  daemon/common/model/job/transformer.c daemon/common/model/job/transformer.h \
  daemon/common/model/pilot/pilot.c daemon/common/model/pilot/pilot.h \
  daemon/common/model/pilot/pilot_check.c \
  daemon/common/model/series/curve.c daemon/common/model/series/curve.h \
  daemon/common/model/series/loss_rise.c daemon/common/model/series/loss_rise.h \
  daemon/common/model/series/gpu_peaks.c daemon/common/model/series/gpu_peaks.h \
  daemon/common/model/series/load.c daemon/common/model/series/load.h \
  daemon/common/model/site/agent_options.c daemon/common/model/site/agent_options.h \
  daemon/common/model/trainer/adapt.c daemon/common/model/trainer/adapt.h \
  daemon/common/model/trainer/default_launch.c daemon/common/model/trainer/default_launch.h \
  daemon/common/model/trainer/command_line.c daemon/common/model/trainer/command_line.h \
  daemon/common/model/trainer/fallback_size.c daemon/common/model/trainer/fallback_size.h \
  daemon/common/model/trainer/framework.c daemon/common/model/trainer/framework.h \
  daemon/common/model/trainer/restart_forecast.c daemon/common/model/trainer/restart_forecast.h \
  daemon/common/model/trainer/restart_rule.c daemon/common/model/trainer/restart_rule.h \
  daemon/common/model/trainer/resuming.c daemon/common/model/trainer/resuming.h
