// Parses integer flags and environment variables of test runners. Invalid input throws, because with NaN a run of "0 of
// 0" would pass.

/** `name` is the flag or variable to mention in the error. */
export function wholeNumber(name: string, text: string, least = 0): number {
  const number = /^\d{1,15}$/.test(text) ? Number(text) : -1;
  if (number < least) throw new RangeError(`${name} takes a whole number of at least ${least}, not "${text}"`);
  return number;
}

/** Returns the integer in an environment variable, or undefined if it is not set. */
export function numberInEnv(name: string, least = 0): number | undefined {
  const text = process.env[name];
  return text === undefined ? undefined : wholeNumber(name, text, least);
}
