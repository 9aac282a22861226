// Chooses the texts that the shim masks for a container's secret variables. Masking a common value in ordinary text
// would reveal it, so the shim masks such a value only where it is written as a credential (native/shim/secret-marks.h).

const LENGTH_MIN = 4;
const NAME_LENGTH_MAX = 40;
const TEXTS_LENGTH_MAX = 65_536;
const CREDENTIAL_VARIABLE = /PASS|PWD?(?![A-Z])|SECRET|TOKEN|KEY|AUTH|CRED|SALT/i;
/** A word is pronounceable, unlike most generated passwords. */
const WORD = /^(?!.*[^aeiouyAEIOUY]{6})(?:[A-Z]?[a-z]{1,13}|[A-Z]{1,13})$/;
const NUMBER = /^-?\d{1,8}(?:\.\d{1,3})?$/;
const NUMBERED = /^[a-z]{0,4}\d{1,5}$/;

/** `pairs` are KEY=VALUE. `title` is the container's name, which its logs show in any case. */
export function redactedTexts(pairs: readonly string[], title: string): readonly string[] {
  const texts = pairs.flatMap((pair) => {
    const variable = pair.slice(0, pair.indexOf("="));
    // Each line is masked on its own, because terminals and loggers change what is between them.
    const lines = pair.slice(variable.length + 1).split("\n");
    return lines
      .map((line) => line.trim())
      .flatMap((line) => {
        const isCommon = line.length < LENGTH_MIN || WORD.test(line) || NUMBER.test(line) || title.includes(line);
        if (!isCommon && (CREDENTIAL_VARIABLE.test(variable) || !isName(line))) return jsonForms(line);
        return /[\p{L}\d]/u.test(line) ? [`\n${variable}=${line}`] : [];
      });
  });
  return [...new Set(texts)];
}

/** A plan's size is limited, and passwords are short, so long and binary values give way. `pairs` are KEY=VALUE. */
export function shortestTexts(pairs: readonly string[]): readonly string[] {
  const texts = pairs.filter((pair) => pair.includes("=") && !pair.includes("\0"));
  let length = 0;
  return texts.sort((a, b) => a.length - b.length).filter((pair) => (length += pair.length) <= TEXTS_LENGTH_MAX);
}

/** Such as a host, a path or a region. */
function isName(text: string): boolean {
  if (text.length > NAME_LENGTH_MAX) return false;
  return text.split(/[-_.:/]/).every((part) => part === "" || WORD.test(part) || NUMBERED.test(part));
}

/** The text, and how JavaScript, Go and Python write it in a quoted string. */
function jsonForms(text: string): readonly string[] {
  const quoted = JSON.stringify(text).slice(1, -1);
  const escape = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return [text, quoted, quoted.replaceAll(/[<>&]/g, escape), quoted.replaceAll(/[^ -~]/g, escape)];
}
