// Parses and evaluates Docker Swarm placement constraints (`node.labels.zone==a`, `node.role!=manager`,
// `node.ip==10.0.0.0/8`) and spread preferences, which use the same keys. The manager decides when they apply.

import { never } from "../../base/assert.ts";
import { SwarmError } from "../../base/errors.ts";
import { type IpRange, isInRange, parseIpRange } from "../../base/ip.ts";
import { truncate } from "../../base/text.ts";
import { NodeRole } from "../../gen/specs.ts";
import { normalizeArchitecture } from "../image/architecture.ts";
import type { NormalizedNode } from "../objects.ts";

type Attribute = "node.id" | "node.hostname" | "node.role" | "node.platform.os" | "node.platform.arch";

/** The node property that a constraint or preference reads. */
export type NodeProperty =
  | { readonly kind: "attribute"; readonly name: Attribute }
  | { readonly kind: "nodeLabel" | "engineLabel"; readonly label: string };

export interface Constraint {
  /** The original expression. */
  readonly text: string;
  readonly subject:
    | NodeProperty
    | { readonly kind: "address"; readonly range: IpRange; readonly isAny: boolean }
    // As in Docker, no node meets such a constraint, whatever its operator.
    | { readonly kind: "unknown"; readonly reason: string };
  readonly equal: boolean;
  readonly value: string;
}

const FORM = /^([^!=\s]+)\s*(==|!=)\s*(.*)$/;
const KEY = /^[a-z_][a-z0-9\-_.]+$/i;
const VALUE = /^[a-z0-9:\-_\s.*()?+[\]\\^$|/]+$/i;
const ATTRIBUTES: readonly Attribute[] = [
  "node.id",
  "node.hostname",
  "node.role",
  "node.platform.os",
  "node.platform.arch",
];
const NODE_LABEL = "node.labels.";
const ENGINE_LABEL = "engine.labels.";
const ADDRESS = "node.ip";
/** Matches any address of the host, whereas node.ip is the one that it connects from. */
export const ANY_ADDRESS = "node.address";
const SHOWN_MAX = 80;

/** Throws InvalidArgument for a malformed expression. */
export function parseConstraint(text: string): Constraint {
  const [, key = "", operator = "", written = ""] = FORM.exec(text.trim()) ?? [];
  if (operator === "")
    throw invalid(text, "it must have the form KEY==VALUE or KEY!=VALUE, for example node.labels.zone==a");
  const value = written.trim();
  if (!KEY.test(key)) throw invalid(text, `key ${JSON.stringify(key.slice(0, SHOWN_MAX))} is invalid`);
  if (!VALUE.test(value)) throw invalid(text, `value ${JSON.stringify(value.slice(0, SHOWN_MAX))} is invalid`);
  const constraint = { text: text.trim(), equal: operator === "==", value };
  return {
    ...constraint,
    subject: addressOf({ key: key.toLowerCase(), value }) ?? subjectOf(key) ?? unknownKey(key),
  };
}

/** Values are compared case-insensitively, architecture aliases are equal, and a missing label is "". */
export function meetsConstraints(node: NormalizedNode, constraints: readonly Constraint[]): boolean {
  return constraints.every((constraint) => meetsConstraint(node, constraint));
}

export function meetsConstraint(node: NormalizedNode, { subject, equal, value }: Constraint): boolean {
  if (subject.kind === "unknown") return false;
  if (subject.kind === "address")
    return nodeAddresses(node, subject).some((address) => isInRange(address, subject.range)) === equal;
  const sameName =
    subject.kind === "attribute" && subject.name === "node.platform.arch" ? normalizeArchitecture : inLowerCase;
  return (sameName(nodePropertyValue(node, subject)) === sameName(value)) === equal;
}

function nodeAddresses(
  { description, status }: NormalizedNode,
  { isAny }: { readonly isAny: boolean },
): readonly string[] {
  return (isAny ? description.tunnel?.ownAddrs : undefined) ?? [status.addr];
}

function inLowerCase(text: string): string {
  return text.toLowerCase();
}

/** Parses the key of a spread preference, such as "node.labels.zone". As in Docker, an unknown key is skipped. */
export function parseSpread(text: string): NodeProperty | undefined {
  return KEY.test(text) ? subjectOf(text) : undefined;
}

/** The node's value for the constraint's key, for messages. */
export function constraintValue(node: NormalizedNode, { subject }: Pick<Constraint, "subject">): string {
  if (subject.kind === "unknown") return "";
  return subject.kind === "address" ? nodeAddresses(node, subject).join(", ") : nodePropertyValue(node, subject);
}

function subjectOf(key: string): NodeProperty | undefined {
  const lower = key.toLowerCase();
  const name = ATTRIBUTES.find((attribute) => attribute === lower);
  if (name !== undefined) return { kind: "attribute", name };
  if (lower.startsWith(NODE_LABEL) && key.length > NODE_LABEL.length)
    return { kind: "nodeLabel", label: key.slice(NODE_LABEL.length) };
  if (lower.startsWith(ENGINE_LABEL) && key.length > ENGINE_LABEL.length)
    return { kind: "engineLabel", label: key.slice(ENGINE_LABEL.length) };
  return undefined;
}

function unknownKey(key: string): Constraint["subject"] {
  const valid = `${ATTRIBUTES.join(", ")}, ${ADDRESS}, node.labels.NAME and engine.labels.NAME`;
  return { kind: "unknown", reason: `unknown key ${key.slice(0, SHOWN_MAX)}; valid keys are ${valid}` };
}

function addressOf({ key, value }: Readonly<Record<"key" | "value", string>>): Constraint["subject"] | undefined {
  if (key !== ADDRESS && key !== ANY_ADDRESS) return undefined;
  const range = parseIpRange(value);
  if (range !== undefined) return { kind: "address", range, isAny: key === ANY_ADDRESS };
  const shown = JSON.stringify(value.slice(0, SHOWN_MAX));
  return { kind: "unknown", reason: `${shown} is not an IP address or a subnet such as 10.0.0.0/8` };
}

/** Returns "" for a missing label. */
export function nodePropertyValue(node: NormalizedNode, subject: NodeProperty): string {
  switch (subject.kind) {
    case "attribute":
      return attributeOf(node, subject.name);
    case "nodeLabel":
      return labelOf(node.spec.labels, subject.label);
    case "engineLabel":
      return labelOf(node.description.engineLabels, subject.label);
    default:
      return never(subject);
  }
}

function attributeOf(node: NormalizedNode, name: Attribute): string {
  switch (name) {
    case "node.id":
      return node.id;
    case "node.hostname":
      return node.description.hostname;
    case "node.role":
      return node.role === NodeRole.MANAGER ? "manager" : "worker";
    case "node.platform.os":
      return node.description.platform?.os ?? "";
    case "node.platform.arch":
      return node.description.platform?.architecture ?? "";
    default:
      return never(name);
  }
}

function labelOf(labels: Readonly<Record<string, string>>, name: string): string {
  return Object.hasOwn(labels, name) ? (labels[name] ?? "") : "";
}

function invalid(text: string, why: string): SwarmError {
  return new SwarmError("InvalidArgument", `invalid constraint ${JSON.stringify(truncate(text, SHOWN_MAX))}: ${why}`);
}
