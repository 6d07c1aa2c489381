/* loss_names — the names of metrics that mean `loss` and `eval_loss`, as patterns for FNM_EXTMATCH.
 */
#ifndef WAFERD_MODEL_LOSS_NAMES_H
#define WAFERD_MODEL_LOSS_NAMES_H

#define LOSS_NAMES      "?(train?(ing)[_/])loss"
#define EVAL_LOSS_NAMES "@(eval|val|valid|validation)[_/]loss"

#endif
