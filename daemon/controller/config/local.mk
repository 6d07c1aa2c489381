# daemon/controller/config — the site file and the policy files
noinst_LIBRARIES += libconfig.a
libconfig_a_SOURCES = \
  daemon/controller/config/data_files.c daemon/controller/config/data_files.h \
  daemon/controller/config/fallback_file.c daemon/controller/config/fallback_file.h \
  daemon/controller/config/findings.c daemon/controller/config/findings.h \
  daemon/controller/config/http_settings.c daemon/controller/config/http_settings.h \
  daemon/controller/config/mlflow_settings.c daemon/controller/config/mlflow_settings.h \
  daemon/controller/config/options.c daemon/controller/config/options.h \
  daemon/controller/config/policy_files.c daemon/controller/config/policy_files.h \
  daemon/controller/config/policy_names.c daemon/controller/config/policy_names.h \
  daemon/controller/config/recovery_file.c daemon/controller/config/recovery_file.h \
  daemon/controller/config/roles.c daemon/controller/config/roles.h \
  daemon/controller/config/quota_file.c daemon/controller/config/quota_file.h \
  daemon/controller/config/scheduling_file.c daemon/controller/config/scheduling_file.h \
  daemon/controller/config/settings.c daemon/controller/config/settings.h \
  daemon/controller/config/standby_settings.c daemon/controller/config/standby_settings.h \
  daemon/controller/config/store_settings.c daemon/controller/config/store_settings.h \
  daemon/controller/config/mail_settings.c daemon/controller/config/mail_settings.h \
  daemon/controller/config/webhook_settings.c daemon/controller/config/webhook_settings.h
