// Redacts failure messages before they leave the cluster. Two common mistakes put a password in one: passing a whole
// command line as the executable, and credentials in a volume's device.

/** Matches to the end of the text, which may repeat the command line or be truncated inside it. */
const COMMAND_LINE = /(exec: "(?:(?!": )[^\s=])*)[\s=].*/s;
const CREDENTIALS = /\/\/[^\s/]*@/g;

export function redactReason(reason: string): string {
  return reason.replace(COMMAND_LINE, '$1 ...": cannot be run').replace(CREDENTIALS, "//");
}
