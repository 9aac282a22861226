// What a build is to do, before any step has run: the stages that its target needs, with every variable filled in.

import type { HeldImage } from "../../image/build-store.ts";
import type { ImageRunConfig } from "../../image/image-config.ts";
import type { Written } from "../dockerfile/types.ts";
import type { Copy } from "../types.ts";

/** What instructions have said so far. */
export interface Settings {
  readonly config: ImageRunConfig;
  readonly author: string;
  /** Of ENV and ARG; the later wins. */
  readonly variables: ReadonlyMap<string, string>;
  /** Names. */
  readonly args: readonly string[];
  /** A CMD of this stage, which ENTRYPOINT spares. */
  readonly hasCommand: boolean;
}

/** An image that files are taken from is one too, without steps. */
export interface PlannedStage {
  readonly name: string;
  readonly from: Written;
  readonly parent: PlannedStage | undefined;
  /** At the root of its parents; undefined: scratch. */
  readonly image: BaseImage | undefined;
  readonly steps: readonly PlannedStep[];
  readonly settings: Settings;
  readonly ignoresCache: boolean;
}

export interface BaseImage extends HeldImage {
  /** "docker.io/library/alpine:3" */
  readonly name: string;
}

/** A stage, or a context by its name: "" is the build's own. */
export type Source = PlannedStage | string;

export interface Input<From = Source> {
  readonly from: From;
  readonly paths: readonly string[];
}

export interface PlannedStep<From = Source> extends Written {
  /** For the image's history. */
  readonly createdBy: string;
  /** Undefined: it changes no file. */
  readonly action: Action | undefined;
  readonly inputs: readonly Input<From>[];
}

/** Plain data, all of which is in the step's cache key. */
export type Action =
  | { readonly kind: "folder"; readonly path: string; readonly user: string }
  | ({ readonly kind: "copy" } & Omit<Copy, "from">)
  | Run;

export interface Run {
  readonly kind: "run";
  readonly words: readonly string[];
  /** KEY=VALUE each. */
  readonly env: readonly string[];
  readonly user: string;
  readonly dir: string;
  readonly mounts: readonly RunMount[];
  readonly network: "default" | "none" | "host";
  readonly isInsecure: boolean;
}

export interface Access {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

/** `input` is a place in the step's inputs. `target` is absolute; empty for a secret that is only a variable. */
export type RunMount = { readonly target: string } & (
  | { readonly kind: "bind"; readonly input: number; readonly isWritable: boolean }
  | {
      readonly kind: "cache";
      readonly id: string;
      readonly input: number | undefined;
      readonly isWritable: boolean;
      readonly isShared: boolean;
      readonly access: Access;
    }
  | { readonly kind: "tmpfs"; readonly sizeBytes: number }
  | {
      readonly kind: "secret";
      readonly id: string;
      readonly variable: string;
      readonly isRequired: boolean;
      readonly access: Access;
    }
  | { readonly kind: "ssh"; readonly id: string; readonly isRequired: boolean; readonly access: Access }
  | { readonly kind: "script"; readonly content: string }
);

export type MountOf<Kind extends RunMount["kind"]> = RunMount & { readonly kind: Kind };

export interface Plan {
  readonly target: PlannedStage;
  /** Those of the Dockerfile, in its order. */
  readonly stages: readonly PlannedStage[];
  readonly epochS: number | undefined;
}
