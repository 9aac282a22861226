// A parsed Dockerfile: stages and instructions with validated syntax. Unless noted, texts are as written, including
// quotes and variables. A flag that is not set is empty.

import type { WarningText } from "../../../proto/base/warning.ts";
import type { ImageHealthcheck } from "../../image/image-config.ts";

/** 1-based and inclusive. */
export interface Lines {
  readonly first: number;
  readonly last: number;
}

export interface Dockerfile {
  readonly escape: string;
  /** The ARGs before the first FROM. */
  readonly args: readonly InstructionOf<"ARG">[];
  /** Never empty. */
  readonly stages: readonly Stage[];
  readonly warnings: readonly { readonly text: WarningText; readonly lines: Lines }[];
}

export interface SourceText {
  readonly lines: Lines;
  /** With continuation lines joined, and without here-document bodies. */
  readonly text: string;
}

export interface Stage extends SourceText {
  readonly base: string;
  /** Lowercase. Empty for an unnamed stage. */
  readonly name: string;
  readonly platform: string;
  readonly instructions: readonly Instruction[];
}

export type Command =
  | { readonly form: "exec"; readonly words: readonly string[] }
  | { readonly form: "shell"; readonly line: string };

export interface Heredoc {
  /** With quotes removed. */
  readonly name: string;
  /** Includes the final newline. With `<<-`, leading tabs are removed. */
  readonly content: string;
  /** True if the delimiter was not quoted. */
  readonly expands: boolean;
}

export type InstructionOf<Kind extends Instruction["kind"]> = Instruction & { readonly kind: Kind };

export type Instruction = SourceText &
  (
    | { readonly kind: "ARG"; readonly pairs: readonly { readonly name: string; readonly value: string | undefined }[] }
    | { readonly kind: "ENV" | "LABEL"; readonly pairs: readonly { readonly name: string; readonly value: string }[] }
    | { readonly kind: "CMD" | "ENTRYPOINT"; readonly command: Command }
    | { readonly kind: "EXPOSE" | "VOLUME" | "SHELL"; readonly words: readonly string[] }
    /** For ONBUILD, `value` is the trigger with its here-documents, as stored in an image. */
    | { readonly kind: "USER" | "WORKDIR" | "STOPSIGNAL" | "MAINTAINER" | "ONBUILD"; readonly value: string }
    | { readonly kind: "HEALTHCHECK"; readonly check: ImageHealthcheck }
    | {
        readonly kind: "RUN";
        /** In shell form, the line still contains its `<<EOF`. */
        readonly command: Command;
        readonly heredocs: readonly Heredoc[];
        /** The fields of each --mount, in order. Keys are lowercase and not validated. A bare key has no value. */
        readonly mounts: readonly (readonly { readonly key: string; readonly value: string | undefined }[])[];
        readonly network: "default" | "none" | "host";
        readonly isInsecure: boolean;
      }
    | {
        readonly kind: "COPY" | "ADD";
        /** Excludes here-documents. */
        readonly sources: readonly string[];
        readonly heredocs: readonly Heredoc[];
        readonly destination: string;
        readonly from: string;
        readonly chown: string;
        readonly chmod: string;
        readonly checksum: string;
        readonly excludes: readonly string[];
        readonly link: boolean;
        readonly parents: boolean;
        readonly keepGitDir: boolean;
        readonly unpack: boolean | undefined;
      }
  );

export interface Scope {
  readonly escape: string;
  readonly variables: ReadonlyMap<string, string>;
  /**
   * Reports the cost of pattern matching, which the result's size does not reflect. Throws when the build's budget is
   * used up.
   */
  readonly spend?: (comparisons: number) => void;
}
