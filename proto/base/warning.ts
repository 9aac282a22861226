// Warnings and notes for users. Users do not read them, so none may stand in for a safe default or an error. Each has a
// code, and test/unit/warnings/ says for each code what ignoring it costs. Whatever shows a warning requires this type.

declare const HAS_CODE: unique symbol;

export type WarningText = string & { readonly [HAS_CODE]: true };

/** The code must be a literal, because the tests find it in the source. Users see only the text. */
export function asWarning(_code: Lowercase<string>, text: string): WarningText {
  return text as WarningText;
}

/** Masks or extends a warning, which keeps its code. */
export function reworded(original: WarningText, reword: (text: string) => string): WarningText {
  return reword(original) as WarningText;
}

export function labeled(original: WarningText, label = "WARNING"): WarningText {
  return reworded(original, (text) => `${label}: ${text}`);
}

/** For a field that holds one text. */
export function joinWarnings(warnings: readonly WarningText[], separator: string): WarningText | "" {
  return warnings.join(separator) as WarningText;
}

/** The reverse of `joinWarnings`. */
export function splitWarnings(joined: WarningText | "", separator: string): readonly WarningText[] {
  return joined === "" ? [] : (joined.split(separator) as WarningText[]);
}
