// A stack's stored files, and the actions on a stack.

import type { Stream, View } from "./common.ts";

export const STACK_FILE_BYTES_MAX: number = 512 * 1024;
/** The name of a file that was pasted or piped. */
export const UNNAMED = "stdin";

export interface StackText {
  readonly name: string;
  readonly text: string;
}

export interface DeployAction {
  readonly kind: "deploy";
  readonly stack: string;
  readonly files: readonly StackText[];
  /** One NAME=VALUE per line. */
  readonly variables: string;
  readonly prune: boolean;
  /** Describes the release. */
  readonly message?: string;
  /** The stored version that the files are an edit of. */
  readonly version?: number | undefined;
  /** Repeats that version's `--allow`. */
  readonly allow?: boolean;
  /** The value of `--ignore`, in addition to that version's. */
  readonly ignore?: string;
  /** Rejects the deploy unless this is still the current version. 0 means that there is none. */
  readonly replaces?: number | undefined;
}

export interface StopAction {
  readonly kind: "remove-stack" | "cancel-deploy";
  readonly stack: string;
}

export type StackAction = DeployAction | StopAction;

export interface VersionSource {
  readonly number: number;
  readonly files: readonly StackText[];
  /** The names of those that had a value. */
  readonly variables: readonly string[];
  /** What the deploy read from the user's host. A deploy from the page fails unless it can keep all of it. */
  readonly localInputs: readonly { readonly isKept: boolean; readonly text: string }[];
  readonly allow: readonly string[];
}

export interface StackFiles {
  readonly hasServices: boolean;
  /** The last version that was deployed completely, or 0. */
  readonly current: number;
  /** The user who deployed it. */
  readonly author: string | undefined;
  /** Why the requested version has no file. */
  readonly missing: string | undefined;
  /** How the running stack differs from that version. */
  readonly differences: readonly string[];
  readonly source?: VersionSource | undefined;
}

export interface FileProblem {
  /** Empty, with line 0, if the problem has no location. */
  readonly file: string;
  readonly line: number;
  readonly message: string;
}

export interface StackFileViews {
  /** An empty version is the current one, or else the newest. */
  readonly stackFiles: View<{ readonly stack: string; readonly version: string }, StackFiles>;
}

export interface StackFileStreams {
  /** Loads the files of a DeployAction, given as JSON, and sends their first error if they have one. */
  readonly stackCheck: Stream<{ readonly action: string }, FileProblem>;
}
