// A Dockerfile as it was read: stages and instructions whose form is checked. Texts are as written, with quotes and variables, unless
// it says otherwise; a flag that is not given is empty.

import type { ImageHealthcheck } from "../../image/image-config.ts";

/** From 1, both included. */
export interface Lines {
  readonly first: number;
  readonly last: number;
}

export interface Dockerfile {
  readonly escape: string;
  /** Before the first FROM. */
  readonly args: readonly InstructionOf<"ARG">[];
  /** One at least. */
  readonly stages: readonly Stage[];
  readonly warnings: readonly { readonly text: string; readonly lines: Lines }[];
}

export interface Written {
  readonly lines: Lines;
  /** With continued lines joined, without the bodies of here-documents. */
  readonly text: string;
}

export interface Stage extends Written {
  readonly base: string;
  /** In lower case; empty: none. */
  readonly name: string;
  readonly platform: string;
  readonly instructions: readonly Instruction[];
}

export type Command =
  | { readonly form: "exec"; readonly words: readonly string[] }
  | { readonly form: "shell"; readonly line: string };

export interface Heredoc {
  /** Without quotes. */
  readonly name: string;
  /** With its last newline; after `<<-` without the tabs that began its lines. */
  readonly content: string;
  /** Its name was not quoted. */
  readonly expands: boolean;
}

export type InstructionOf<Kind extends Instruction["kind"]> = Instruction & { readonly kind: Kind };

export type Instruction = Written &
  (
    | { readonly kind: "ARG"; readonly pairs: readonly { readonly name: string; readonly value: string | undefined }[] }
    | { readonly kind: "ENV" | "LABEL"; readonly pairs: readonly { readonly name: string; readonly value: string }[] }
    | { readonly kind: "CMD" | "ENTRYPOINT"; readonly command: Command }
    | { readonly kind: "EXPOSE" | "VOLUME" | "SHELL"; readonly words: readonly string[] }
    /** Of ONBUILD: the instruction with its here-documents, as an image keeps it. */
    | { readonly kind: "USER" | "WORKDIR" | "STOPSIGNAL" | "MAINTAINER" | "ONBUILD"; readonly value: string }
    | { readonly kind: "HEALTHCHECK"; readonly check: ImageHealthcheck }
    | {
        readonly kind: "RUN";
        /** A shell's line still has its `<<EOF`. */
        readonly command: Command;
        readonly heredocs: readonly Heredoc[];
        /** The fields of each --mount in their order: keys in lower case and unchecked; a key alone has no value. */
        readonly mounts: readonly (readonly { readonly key: string; readonly value: string | undefined }[])[];
        readonly network: "default" | "none" | "host";
        readonly isInsecure: boolean;
      }
    | {
        readonly kind: "COPY" | "ADD";
        /** Without the here-documents. */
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
  /** Told of the work of patterns, of which the result shows nothing. Throws when a build has had too much. */
  readonly spend?: (comparisons: number) => void;
}
