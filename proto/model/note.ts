// The text of an update or a deployment, with its reason and what viewers see of it. Errors can quote commands, options
// and the output of containers, so the writer says where its own words end.

import { type Reason, because } from "../base/reason.ts";
import { HIDDEN } from "./users/hidden.ts";

export interface Note {
  readonly text: string;
  /** For viewers: the text, or its beginning and a placeholder. */
  readonly shown: string;
  readonly why?: Reason | undefined;
}

/** Viewers see the strings, so those may hold only our own words, names and numbers. The first reason applies. */
export function compose(...parts: readonly (string | Note)[]): Note {
  return parts
    .map((part): Note => (typeof part === "string" ? { text: part, shown: part } : part))
    .reduce((first, next) => ({
      text: first.text + next.text,
      shown: first.shown === first.text ? first.shown + next.shown : first.shown,
      why: first.why ?? next.why,
    }));
}

/** For text from elsewhere, such as an error. Viewers see neither it nor what follows it. */
export function quoted(text: string): Note {
  return { text, shown: HIDDEN };
}

export function coded(why: Reason, ...parts: readonly (string | Note)[]): Note {
  return { ...compose(...parts), why };
}

/** The fields to store. Setting both at once leaves no reason of an earlier message behind. */
export function asMessage(...parts: readonly (string | Note)[]): {
  readonly message: string;
  readonly why: Reason | undefined;
} {
  const { shown, text, why = because("other") } = compose(...parts);
  return { message: text, why: text === "" ? undefined : { code: why.code, fields: { ...why.fields, shown } } };
}

/** Reads a stored text and its reason. Viewers see no text that lacks one. */
export function noteOf(text: string, why: Reason | undefined): Note {
  if (text === "") return { text, shown: "" };
  return { text, shown: why?.fields["shown"] ?? HIDDEN, why };
}
