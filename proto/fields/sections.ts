// All sections of the field table, for the code that walks the whole spec: flags and the keys of x-tsswarm.

import type { NormalizedServiceSpec } from "../model/objects.ts";
import { CONTAINER } from "./container.ts";
import { HEALTH } from "./health.ts";
import { MODE, SCHEDULE } from "./mode.ts";
import { PLACEMENT } from "./placement.ts";
import { LIMITS, RESERVATIONS } from "./resources.ts";
import { RESTART } from "./restart.ts";
import { ROLLBACK } from "./rollback.ts";
import { ENDPOINT, SERVICE, TASK } from "./service.ts";
import { type Column, type PlainField, plainFields } from "./table.ts";
import { UPDATE } from "./update.ts";

export interface Sections {
  readonly service: typeof SERVICE;
  readonly mode: typeof MODE;
  readonly schedule: typeof SCHEDULE;
  readonly task: typeof TASK;
  readonly container: typeof CONTAINER;
  readonly health: typeof HEALTH;
  readonly limits: typeof LIMITS;
  readonly reservations: typeof RESERVATIONS;
  readonly restart: typeof RESTART;
  readonly placement: typeof PLACEMENT;
  readonly update: typeof UPDATE;
  readonly rollback: typeof ROLLBACK;
  readonly endpoint: typeof ENDPOINT;
}

export const SECTIONS: Sections = {
  service: SERVICE,
  mode: MODE,
  schedule: SCHEDULE,
  task: TASK,
  container: CONTAINER,
  health: HEALTH,
  limits: LIMITS,
  reservations: RESERVATIONS,
  restart: RESTART,
  placement: PLACEMENT,
  update: UPDATE,
  rollback: ROLLBACK,
  endpoint: ENDPOINT,
};

export interface Setting extends PlainField {
  readonly get: (spec: NormalizedServiceSpec) => unknown;
  /** Throws FailedPrecondition, naming the flag or key `name`, if this service cannot have the setting. */
  readonly set: (spec: NormalizedServiceSpec, value: unknown, name: string) => NormalizedServiceSpec;
}

/** The plain fields of every section, in an order in which they can be set. */
export function settings(column: Column): readonly Setting[] {
  return (Object.values(SECTIONS) as Sections[keyof Sections][]).flatMap((section) =>
    plainFields(section.rows, column).map((field): Setting => ({
      ...field,
      get: (spec): unknown => Reflect.get(section.get(spec) ?? section.empty, field.key),
      set: (spec, value, name) => section.set(spec, { [field.key]: value }, name),
    })),
  );
}
