// The text form of an autoscaling policy, "min=2,max=20,requests=100", whose keys stack files share.

import { parseCsvFields } from "../base/csv.ts";
import { invalid } from "../base/errors.ts";
import { type IntegerRange, parseInteger } from "../base/integer.ts";
import { parseBytes, parseCpus, parseDuration, printBytes, printCpus, printDuration } from "../base/units.ts";
import { AutoscalePolicy } from "../gen/route-specs.ts";

export const AUTOSCALE_REPLICAS: IntegerRange = { min: 0, max: 100_000 };

/** Each parser throws InvalidArgument. A stack file writes "_" for "-". */
export const AUTOSCALE_KEYS: Readonly<Record<string, (text: string) => Partial<AutoscalePolicy>>> = {
  min: (text) => ({ min: parseInteger(text, "min", AUTOSCALE_REPLICAS) }),
  max: (text) => ({ max: parseInteger(text, "max", { ...AUTOSCALE_REPLICAS, min: 1 }) }),
  requests: (text) => ({ requestsPerSecond: target("requests", /^\d*\.?\d+$/.test(text) ? Number(text) : NaN) }),
  cpu: (text) => ({ nanoCpus: target("cpu", parseCpus(text)) }),
  memory: (text) => ({ memoryBytes: target("memory", parseBytes(text)) }),
  "down-delay": (text) => ({ downDelayMs: parseDuration(text) }),
  idle: (text) => ({ idleMs: parseDuration(text) }),
};

function target(key: string, value: number): number {
  if (value > 0) return value;
  throw invalid(`invalid value for ${key}: it must be a number greater than 0`);
}

/** "none" gives the empty policy, which removes a service's. Throws InvalidArgument. */
export function parseAutoscale(text: string, name: string): AutoscalePolicy {
  if (/^none$/i.test(text)) return AutoscalePolicy.create();
  const parts = parseCsvFields(text).map(({ key, value }) => {
    const parse = Object.hasOwn(AUTOSCALE_KEYS, key) ? AUTOSCALE_KEYS[key] : undefined;
    if (parse !== undefined && value !== undefined) return parse(value);
    throw invalid(
      `invalid ${name} "${text}": it must be none, or KEY=VALUE pairs with the keys ${Object.keys(AUTOSCALE_KEYS).join(", ")}`,
    );
  });
  return policyOf(parts, name);
}

/** Combines the results of AUTOSCALE_KEYS. Throws InvalidArgument without a maximum. */
export function policyOf(parts: readonly Partial<AutoscalePolicy>[], name: string): AutoscalePolicy {
  const policy = parts.reduce<AutoscalePolicy>(
    (all, part) => ({ ...all, ...part }),
    AutoscalePolicy.create({ min: 1 }),
  );
  if (policy.max === 0) throw invalid(`${name} needs max, the highest number of replicas`);
  return policy;
}

export function printAutoscale(policy: AutoscalePolicy): string {
  const { downDelayMs, idleMs, max, memoryBytes, min, nanoCpus, requestsPerSecond } = policy;
  if (max === 0) return "none";
  return [
    `min=${min},max=${max}`,
    ...(requestsPerSecond === 0 ? [] : [`requests=${requestsPerSecond}`]),
    ...(nanoCpus === 0 ? [] : [`cpu=${printCpus(nanoCpus)}`]),
    ...(memoryBytes === 0 ? [] : [`memory=${printBytes(memoryBytes)}`]),
    ...(downDelayMs === undefined ? [] : [`down-delay=${printDuration(downDelayMs)}`]),
    ...(idleMs === undefined ? [] : [`idle=${printDuration(idleMs)}`]),
  ].join(",");
}
