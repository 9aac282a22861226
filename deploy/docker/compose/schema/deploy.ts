// The keys of a service's `deploy`, in printing order. Values such as the mode are checked later, when the stack is
// built, as in Docker.

import type { Deploy } from "../types.ts";
import { type Reader, composeOnly, fields, list, fieldError } from "./field.ts";
import { anything, count, duration, integer, labels, number, oneOf, quantity, size, text } from "./values.ts";

const updateConfig = fields({
  parallelism: count,
  delay: duration,
  failure_action: text,
  monitor: duration,
  max_failure_ratio: number,
  order: oneOf("start-first", "stop-first"),
});

export const deploy: Reader<Deploy> = fields({
  mode: text,
  replicas: count,
  labels,
  update_config: updateConfig,
  rollback_config: updateConfig,
  resources: fields({
    limits: fields({ cpus: quantity, memory: size(text), pids: integer }),
    reservations: fields({
      cpus: quantity,
      memory: size(text),
      generic_resources: list(fields({ discrete_resource_spec: fields({ kind: text, value: count }) })),
      devices: composeOnly(list(anything)),
    }),
  }),
  restart_policy: fields({ condition: text, delay: duration, max_attempts: count, window: duration }),
  placement: fields({
    constraints: list(text),
    preferences: list(fields({ spread: text })),
    max_replicas_per_node: count,
  }),
  endpoint_mode: text,
  "x-tsswarm": (field): never => {
    throw fieldError(field, "must be a key of the service itself, next to deploy");
  },
});
