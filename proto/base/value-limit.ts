// The limit on the number of values in a document. Parsing takes up to a kilobyte per value, so a size limit alone does
// not limit memory.

export const VALUES_MAX = 500_000;

/** Counts the items and members of JSON text without parsing it. Invalid JSON is counted as far as possible. */
export function hasTooManyValues(json: string): boolean {
  if (json.length <= VALUES_MAX) return false;
  let values = 0;
  let isInString = false;
  for (let at = 0; at < json.length && values <= VALUES_MAX; at += 1) {
    const character = json[at];
    if (character === '"') isInString = !isInString;
    else if (isInString) at += Number(character === "\\");
    else values += Number(character === "," || character === "[" || character === "{");
  }
  return values > VALUES_MAX;
}
