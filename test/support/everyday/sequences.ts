// Sequences of everyday commands on one service. None of them uses --force or --yes.

import { fc } from "../fast-check.ts";
import { MOUNTS, MOUNT_NAMES, type MountName } from "./mounts.ts";

export interface Step {
  readonly command:
    | "deploy"
    | "scale"
    | "update"
    | "bad update"
    | "declare"
    | "add a size"
    | "roll back"
    | "drain"
    | "drain with volumes"
    | "activate"
    | "crowd"
    | "run"
    | "run with volumes"
    | "copy the command"
    | "boot without the disk"
    | "down";
  /** For "scale", and for a "deploy" of a removed service. */
  readonly replicas?: number;
  /** Changes a stack's service with a `service` command, and not in its file. */
  readonly bypassesFile?: boolean;
  readonly isDetached?: boolean;
}

export interface Sequence {
  readonly tool: "service" | "stack" | "up";
  readonly mounts: readonly MountName[];
  /** What "declare" says about the mounts that are on a node. */
  readonly sharing: "single-copy" | "per-node";
  readonly steps: readonly Step[];
}

const WEIGHTS: Readonly<Record<Step["command"], number>> = {
  deploy: 2,
  scale: 7,
  update: 3,
  "bad update": 2,
  declare: 2,
  // It applies to only one kind of mount.
  "add a size": 5,
  "roll back": 2,
  drain: 2,
  "drain with volumes": 2,
  activate: 2,
  crowd: 2,
  run: 1,
  "run with volumes": 2,
  "copy the command": 1,
  "boot without the disk": 2,
  down: 2,
};
export const COMMANDS = Object.keys(WEIGHTS) as readonly Step["command"][];

const step: fc.Arbitrary<Step> = fc.record({
  command: fc.constantFrom(...COMMANDS.flatMap((command) => Array.from({ length: WEIGHTS[command] }, () => command))),
  replicas: fc.constantFrom(1, 1, 1, 0, 0, 2, 3),
  bypassesFile: fc.boolean(),
  isDetached: fc.constantFrom(false, false, true),
});

const someSteps = fc.array(step, { maxLength: 6, size: "max" });

/** Most have only this mount, because the home of a second one would hide that the first has none. */
export function sequencesWith(mount: MountName): fc.Arbitrary<Sequence> {
  return fc
    .record({
      tool: fc.constantFrom("service", "stack", "up"),
      other: fc.oneof({ arbitrary: fc.constant(mount), weight: 3 }, fc.constantFrom(...MOUNT_NAMES)),
      sharing: fc.constantFrom("single-copy", "per-node"),
      replicas: fc.constantFrom(1, 1, 1, 1, 1, 0, 2),
      // The sum of several lengths is rarely small, and can still shrink to nothing.
      steps: fc.tuple(someSteps, someSteps, someSteps).map((parts) => parts.flat()),
    })
    .map(({ other, replicas, sharing, steps, tool }) => {
      const mounts = [...new Set([mount, other])];
      const needsUp = mounts.some((name) => MOUNTS[name].projectFile !== undefined);
      return { tool: needsUp ? "up" : tool, mounts, sharing, steps: [{ command: "deploy", replicas }, ...steps] };
    });
}
