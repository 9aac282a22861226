// Docker's generic resources. A node declares a count (`gpu=4`) or named items (`gpu=UUID1`, `gpu=UUID2`), a service
// requests a count (or names, through Docker's API), and the container learns its share from environment variables.
// An item that is named after a CDI device (`gpu=nvidia.com/gpu=0`) also gives the container that device.

import { SwarmError } from "../../base/errors.ts";
import type { GenericResource } from "../../gen/specs.ts";
import { isCdiName } from "../task/device.ts";

const KIND = /^[a-zA-Z0-9](?:[a-zA-Z0-9_.-]{0,61}[a-zA-Z0-9])?$/;
const NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9_.:/-]{0,126}[a-zA-Z0-9])?$/;
const COUNT_MAX = 1_000_000;

/** Whether the text is a valid resource kind. */
export function isGenericKind(text: string): boolean {
  return KIND.test(text);
}

/**
 * Parses a node's declarations, `gpu=4` or `gpu=UUID1`. Each text may be a comma-separated list. Throws
 * InvalidArgument.
 */
export function parseNodeResources(texts: readonly string[]): readonly GenericResource[] {
  const kinds = new Map<string, GenericResource>();
  for (const text of texts.flatMap((each) => each.split(","))) {
    const { kind, value } = pairOf(text, "KIND=NUMBER or KIND=NAME, for example gpu=4 or gpu=UUID1");
    const before = kinds.get(kind);
    if (/^\d+$/.test(value)) {
      if (before !== undefined)
        throw invalid(text, `${kind} is already declared; a kind has either one number or a list of names`);
      kinds.set(kind, { kind, count: countOf(text, value), names: [] });
      continue;
    }
    const isDevice = isCdiName(value);
    if (isDevice && kinds.values().some(({ names }) => names.includes(value)))
      throw invalid(text, `${value} is declared twice`);
    if (!isDevice && !NAME.test(value))
      throw invalid(text, `${JSON.stringify(value.slice(0, 80))} is not a valid name`);
    if (before !== undefined && before.names.length === 0)
      throw invalid(text, `${kind} is already declared as a number; a kind has either one number or a list of names`);
    if (before?.names.includes(value) === true) throw invalid(text, `${value} is declared twice`);
    kinds.set(kind, { kind, count: 0, names: [...(before?.names ?? []), value] });
  }
  return [...kinds.values()];
}

/** Parses a service's request, such as `gpu=2`. Throws InvalidArgument. */
export function parseRequestedResource(text: string): GenericResource {
  const { kind, value } = pairOf(text, "KIND=NUMBER, for example gpu=2");
  if (!/^\d+$/.test(value))
    throw invalid(text, "a service must request a number; only nodes declare named generic resources");
  return { kind, count: countOf(text, value), names: [] };
}

/** "gpu=2", "gpu=UUID1,UUID2" */
export function printResource({ kind, count, names }: GenericResource): string {
  return `${kind}=${names.length > 0 ? names.join(",") : count}`;
}

export function resourceCount({ count, names }: GenericResource): number {
  return names.length > 0 ? names.length : count;
}

/** The container's environment variables, as in Docker: DOCKER_RESOURCE_GPU=UUID1,UUID2. */
export function resourceVariables(given: readonly GenericResource[]): Readonly<Record<string, string>> {
  return Object.fromEntries(
    given.map(({ kind, count, names }) => [
      `DOCKER_RESOURCE_${kind.toUpperCase()}`,
      names.length > 0 ? names.join(",") : String(count),
    ]),
  );
}

function pairOf(text: string, form: string): { readonly kind: string; readonly value: string } {
  const [, kind = "", value = ""] = /^\s*([^=\s]+)\s*=\s*(\S+)\s*$/.exec(text) ?? [];
  if (kind === "") throw invalid(text, `it must have the form ${form}`);
  if (!KIND.test(kind)) throw invalid(text, `${JSON.stringify(kind.slice(0, 80))} is not a valid resource kind`);
  return { kind, value };
}

function countOf(text: string, value: string): number {
  const count = Number(value);
  if (count < 1 || count > COUNT_MAX) throw invalid(text, `the number must be from 1 to ${COUNT_MAX}`);
  return count;
}

function invalid(text: string, why: string): SwarmError {
  return new SwarmError("InvalidArgument", `invalid generic resource ${JSON.stringify(text.slice(0, 120))}: ${why}`);
}
