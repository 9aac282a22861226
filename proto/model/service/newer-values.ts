// Values of released fields that managers before 0.3.0 reject, and would misread or fail to schedule.

import { unlessInvalid } from "../../base/errors.ts";
import { type ServiceSpec, UpdateConfig_FailureAction } from "../../gen/specs.ts";
import { FEW_PORTS_MAX } from "../network/port.ts";
import { DEFAULT_BRIDGE } from "../task/networks.ts";
import { sizedOptionsOf } from "../volume/sized.ts";
import { parseConstraint, parseSpread } from "./constraint.ts";

/** Each key names a value in errors. The spec may be from a request that has not been validated. */
export const NEWER_VALUES: Readonly<Record<string, (spec: ServiceSpec) => boolean | undefined>> = {
  "a constraint that no node can meet": ({ task }) =>
    task?.placement?.constraints.some((text) => unlessInvalid(() => parseConstraint(text))?.subject.kind === "unknown"),
  "a placement preference with an unknown key": ({ task }) =>
    task?.placement?.preferences.some(({ spread }) => parseSpread(spread) === undefined),
  "reserving a generic resource by name": ({ task }) =>
    task?.reservations?.generic.some(({ names }) => names.length > 0),
  "a service on the network bridge": ({ task }) => task?.networks.some(({ target }) => target === DEFAULT_BRIDGE),
  "a driver option on a service's network": ({ task }) =>
    task?.networks.some(({ driverOptions }) => Object.keys(driverOptions).length > 0),
  [`publishing more than ${FEW_PORTS_MAX} ports`]: ({ endpoint }) => (endpoint?.ports.length ?? 0) > FEW_PORTS_MAX,
  'a mount path with ".."': ({ task }) =>
    task?.container?.mounts.some(({ source, target }) => `${source}/${target}`.split("/").includes("..")),
  "a volume with a size": ({ task }) => task?.container?.mounts.some((mount) => sizedOptionsOf(mount) !== undefined),
  'the rollback failure action "rollback"': ({ rollback }) =>
    rollback?.failureAction === UpdateConfig_FailureAction.ROLLBACK,
};
