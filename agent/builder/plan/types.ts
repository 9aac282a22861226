// A build plan: the stages that the target needs, with all variables expanded, before any step runs.

import type { PinnedImage } from "../../image/store/build-store.ts";
import type { ImageRunConfig } from "../../image/image-config.ts";
import type { Platform } from "../../image/platform.ts";
import type { SourceText } from "../dockerfile/types.ts";
import type { Copy } from "../types.ts";

/** The accumulated effect of the instructions so far. */
export interface Settings {
  readonly config: ImageRunConfig;
  readonly author: string;
  /** From ENV and ARG. The last definition wins. */
  readonly variables: ReadonlyMap<string, string>;
  /** The names of the declared ARGs. */
  readonly args: readonly string[];
  /** This stage has set CMD, so ENTRYPOINT does not reset it. */
  readonly hasCommand: boolean;
}

/** An image that files are copied from is also a stage, with no steps. */
export interface PlannedStage {
  readonly name: string;
  readonly from: SourceText;
  readonly parent: PlannedStage | undefined;
  /** The base image at the root of the parent chain. Undefined for scratch. */
  readonly image: BaseImage | undefined;
  /** The platform that the base image was requested for. */
  readonly requested: Platform;
  readonly steps: readonly PlannedStep[];
  readonly settings: Settings;
  readonly ignoresCache: boolean;
}

export interface BaseImage extends PinnedImage {
  /** "docker.io/library/alpine:3" */
  readonly name: string;
}

/** A stage, or the name of a context. "" is the main build context. */
export type Source = PlannedStage | string;

export interface Input<From = Source> {
  readonly from: From;
  readonly paths: readonly string[];
}

export interface PlannedStep<From = Source> extends SourceText {
  /** For the image's history. */
  readonly createdBy: string;
  /** Undefined if the step changes no files. */
  readonly action: Action | undefined;
  readonly inputs: readonly Input<From>[];
}

/** Plain data. All of it is part of the step's cache key. */
export type Action =
  | { readonly kind: "folder"; readonly path: string; readonly user: string }
  | ({ readonly kind: "copy" } & Omit<Copy, "from">)
  | Run;

export interface Run {
  readonly kind: "run";
  readonly words: readonly string[];
  /** KEY=VALUE entries. */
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

/** `input` is an index into the step's inputs. `target` is absolute, or empty for a secret that is only a variable. */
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
  /** The platform of the result. */
  readonly platform: Platform;
  /** In Dockerfile order. */
  readonly stages: readonly PlannedStage[];
  readonly epochS: number | undefined;
}
