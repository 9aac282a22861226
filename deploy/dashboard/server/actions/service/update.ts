// Converts the values of a service's form to an update. Errors name the flags of the equivalent command.

import { errorText, invalid, isSwarmError } from "../../../../../proto/base/errors.ts";
import { parseBytes, parseCpus } from "../../../../../proto/base/units.ts";
import { type WarningText, asWarning } from "../../../../../proto/base/warning.ts";
import { parseAutoscale } from "../../../../../proto/fields/autoscale.ts";
import { CONTAINER } from "../../../../../proto/fields/container.ts";
import { LIMITS, RESERVATIONS } from "../../../../../proto/fields/resources.ts";
import { parseCanary, parsePidsLimit, parseReplicas } from "../../../../../proto/fields/text-forms.ts";
import type { NormalizedServiceSpec as Spec } from "../../../../../proto/model/objects.ts";
import { splitVariable } from "../../../../../proto/model/service/spec-diff.ts";
import { withMemoryLimit } from "../../../../../proto/model/task/swap.ts";
import { invalidFlagText } from "../../../../client/errors.ts";
import type { UpdateRequest } from "../../../../client/operations/service/update.ts";
import type { Limit, ServiceEdit } from "../../../api/actions.ts";
import type { Completed } from "./resolve.ts";
import { withRoute } from "./route.ts";

export const LIMIT_SETTERS: Readonly<Record<Limit, (spec: Spec, text: string) => Spec>> = {
  "limit-cpu": (spec, text) => LIMITS.set(spec, { nanoCpus: parseCpus(text) }),
  "limit-memory": (spec, text) => LIMITS.set(spec, withMemoryLimit(spec.task.limits, parseBytes(text))),
  "limit-pids": (spec, text) => LIMITS.set(spec, { pids: parsePidsLimit(text) }),
  "reserve-cpu": (spec, text) => RESERVATIONS.set(spec, { nanoCpus: parseCpus(text) }),
  "reserve-memory": (spec, text) => RESERVATIONS.set(spec, { memoryBytes: parseBytes(text) }),
};

export function updateOf(
  change: ServiceEdit | Completed,
  warn: (text: WarningText) => void,
): Omit<UpdateRequest, "ref"> {
  switch (change.kind) {
    case "scale":
      return {
        replicas: parseFlag("replicas", change.replicas, parseReplicas),
        ...(change.endsAutoscaling === true && withPolicy("none")),
      };
    case "autoscale":
      return withPolicy(change.policy);
    case "route":
      return { edit: (spec) => withRoute(spec, change) };
    case "image":
      return { image: change.image, canary: change.canary === "" ? undefined : parseCanary(change.canary) };
    case "env":
      return { edit: (spec) => withVariables(spec, change, warn) };
    case "limits":
      return { edit: (spec) => Object.entries(change.limits).reduce(withLimit, spec) };
    case "restart":
    case "run":
      return { force: true };
  }
}

function withPolicy(policy: string): Pick<UpdateRequest, "edit"> {
  const autoscale = parseFlag("autoscale", policy, (text) => parseAutoscale(text, "--autoscale"));
  return { edit: (spec) => ({ ...spec, autoscale }) };
}

function withVariables(spec: Spec, change: ServiceEdit & { kind: "env" }, warn: (text: WarningText) => void): Spec {
  if (change.set.length + change.remove.length === 0) return spec;
  const env = new Map(spec.task.container.env.map((entry) => [splitVariable(entry)[0], entry]));
  for (const name of change.remove)
    if (!env.delete(name))
      warn(asWarning("nothing-to-do", `--env-rm ${name}: not found in service ${spec.name}, nothing was removed`));
  for (const [name, value] of change.set) env.set(name, `${name}=${value}`);
  return CONTAINER.set(spec, { env: [...env.values()] });
}

function withLimit(spec: Spec, [name, value]: readonly [string, string]): Spec {
  return parseFlag(name, value || "0", (text) => LIMIT_SETTERS[name as Limit](spec, text));
}

function parseFlag<T>(name: string, value: string, parse: (text: string) => T): T {
  try {
    return parse(value);
  } catch (error) {
    if (!isSwarmError(error, "InvalidArgument")) throw error;
    throw invalid(invalidFlagText(errorText(error), { flag: `--${name}`, value }));
  }
}
