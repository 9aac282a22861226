// Finds the changes to a stack's settings that a deploy asks about, and the privileges that it may not repeat. Pure.

import { posix } from "node:path";
import { equalValues } from "../../../../proto/base/equal.ts";
import type { StackSettings } from "../../../../proto/gen/stack-projects.ts";
import type { PlannedStep, StackSpec } from "../../../../proto/gen/stacks.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { STREAM_FILE, heldPrivileges } from "../../../../proto/model/service/stack-settings.ts";
import { Action, StepKind } from "../../../../proto/model/service/stack.ts";
import type { Recalled, StackSource } from "../stack/load.ts";
import { planLines } from "../stack/report.ts";

const LINES_MAX = 100;

export interface SettingsChange {
  readonly dropped: readonly string[];
  /** What the checkout adds although the user did not name it. */
  readonly added: readonly string[];
}

/** Undefined if there is nothing to ask about. */
export function changeOf(
  { after, before }: Readonly<Record<"after" | "before", StackSettings | undefined>>,
  { recalled, up }: StackSource,
): SettingsChange | undefined {
  if (before === undefined || after === undefined) return undefined;
  const hasMoved =
    before.directory !== undefined && after.directory !== undefined && before.directory !== after.directory;
  const pathsOf = ({ directory = "", files }: StackSettings): readonly string[] =>
    files.map((name) => (hasMoved && name !== STREAM_FILE ? posix.join(directory, name) : name));
  const [had, has] = [pathsOf(before), pathsOf(after)];
  const files = had
    .filter((name) => !has.includes(name))
    .map((name) => (name === STREAM_FILE ? "the piped or pasted file" : name));
  // Docker's users replace a stack's file with any other, so only a forgotten one counts.
  const isForgotten = has.length < had.length && has.every((name) => name !== STREAM_FILE && had.includes(name));
  const profiles = after.profiles.includes("*") ? [] : before.profiles.filter((name) => !after.profiles.includes(name));
  const dropped = up === true ? [...files, ...profiles.map((name) => `profile ${name}`)] : isForgotten ? files : [];
  const added = recalled?.unrequested ?? [];
  return dropped.length + added.length === 0 ? undefined : { dropped, added };
}

/** `left` are the services that the files no longer have and that stay. Undefined if the change has no effect. */
export function questionOf(
  { added, dropped }: SettingsChange,
  {
    left,
    stack,
    steps,
  }: { readonly stack: string; readonly steps: readonly PlannedStep[]; readonly left: readonly string[] },
): string | undefined {
  const changes = steps.filter(({ action }) => action !== Action.KEEP);
  const lines = [
    ...planLines(
      changes.map((step) => ({ ...step, after: [], ...(step.action === Action.CREATE && { differences: [] }) })),
    ),
    ...left.map((name) => `! service ${name} is no longer in the files, and runs on until it is pruned`),
  ];
  if (lines.length === 0) return undefined;
  const parts = [
    ...(dropped.length > 0 ? [`drops ${dropped.join(", ")}`] : []),
    ...(added.length > 0 ? [`adds ${added.join(", ")} from this checkout`] : []),
  ];
  return [
    `Unlike the last deploy of stack ${stack}, this one ${parts.join(" and ")}:`,
    ...lines.slice(0, LINES_MAX),
    ...(lines.length > LINES_MAX ? [`and ${lines.length - LINES_MAX} more lines, which --plan shows`] : []),
    ...(added.length > 0 ? ["To deploy without that, name the files with -f, and the profiles with --profile."] : []),
  ].join("\n");
}

export function servicesOutside(steps: readonly PlannedStep[], names: readonly string[]): readonly string[] {
  return names.filter((name) => !steps.some((step) => step.kind === StepKind.SERVICE && step.name === name));
}

/** A remembered --allow covers only what each service already had, so that an edit of the files gains nothing. */
export function newPrivileges({ services }: StackSpec, recalled: Recalled | undefined): readonly string[] {
  const { allow = [], before } = recalled ?? {};
  return heldPrivileges(services.map(({ spec }) => normalizeServiceSpec(spec)))
    .filter(
      (held) => allow.some((name) => name === held.name) && !before?.privileges.some((had) => equalValues(had, held)),
    )
    .map(
      ({ name, service }) =>
        `service ${service} asks for other ${name} access than in the last deploy: add --allow ${name} to accept that`,
    );
}
