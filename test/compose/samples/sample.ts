// A project that must behave the same under Docker Compose and under `tsswarm up`.

import type { Files } from "../support/files.ts";

export interface Sample {
  readonly title: string;
  /** The name that the project must get. */
  readonly name: string;
  /** Defaults to the name. */
  readonly directory?: string;
  readonly files: Files;
  readonly flags?: readonly string[];
  /** For `tsswarm up` only. */
  readonly ignore?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Where `up` runs, relative to the project. */
  readonly cwd?: string;
  /** If set, a remote deployer with these grants runs `tsswarm up`. */
  readonly grants?: readonly string[];
  /**
   * A script for each service that must be running. They run in this order, with the functions of support/probe.sh,
   * and must succeed. Their output is compared.
   */
  readonly checks: Readonly<Record<string, string>>;
}

export const IMAGE = "image: tsswarm/demo:1";

/** Compose ignores the constraint. */
export function on(node: string): string {
  return `deploy: { placement: { constraints: [node.hostname==${node}] } }`;
}
