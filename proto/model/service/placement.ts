// Decides whether a service's constraints and platforms allow a node.

import type { Placement, Platform } from "../../gen/specs.ts";
import { normalizeArchitecture } from "../image/architecture.ts";
import type { NormalizedNode } from "../objects.ts";
import { meetsConstraints, parseConstraint } from "./constraint.ts";

/** The 32-bit architecture that each 64-bit one can also run. */
const OLDER: Readonly<Record<string, string>> = { amd64: "386", arm64: "arm" };

/** Whether the placement allows the node, ignoring its other tasks. */
export function meetsPlacement(node: NormalizedNode, placement: Placement): boolean {
  const { constraints, platforms, imagePlatforms } = placement;
  return (
    meetsConstraints(node, constraints.map(parseConstraint)) &&
    meetsPlatforms(node, platforms) &&
    runsOneOf(node, imagePlatforms)
  );
}

/** An empty list allows any platform. */
export function meetsPlatforms(node: NormalizedNode, wanted: readonly Platform[]): boolean {
  return wanted.length === 0 || wanted.some((platform) => isPlatform(node, platform));
}

/** Whether the node can run one of the image's platforms. An empty list allows any. */
export function runsOneOf(node: NormalizedNode, offered: readonly Platform[]): boolean {
  const older = OLDER[normalizeArchitecture(node.description.platform?.architecture ?? "")];
  return (
    meetsPlatforms(node, offered) ||
    offered.some((platform) => platform.architecture === older && isPlatform(node, { ...platform, architecture: "" }))
  );
}

/** An empty OS or architecture matches anything. */
function isPlatform({ description: { platform } }: NormalizedNode, wanted: Platform): boolean {
  if (wanted.os !== "" && wanted.os !== platform?.os) return false;
  return (
    wanted.architecture === "" ||
    normalizeArchitecture(wanted.architecture) === normalizeArchitecture(platform?.architecture ?? "")
  );
}

/** The names of the services on whose node this one runs. */
export function followedNames(
  name: string,
  { beside, follows }: Pick<Placement, "beside" | "follows">,
): readonly string[] {
  return follows.length > 0 || beside === undefined || beside === name ? follows : [beside];
}
