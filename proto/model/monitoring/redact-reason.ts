// Redacts failure messages before they leave the cluster. Passwords get into one through a whole command line that is
// passed as the executable, credentials in a volume's device, and the output of a health check.

/** Matches to the end of the text, which may repeat the command line or be truncated inside it. */
const COMMAND_LINE = /(exec: "(?:(?!": )[^\s=])*)[\s=].*/s;
const CHECK_OUTPUT = /(health check failed[^:]*, last exit code \d+): .*/s;
const CREDENTIALS = /\/\/[^\s/]*@/g;

export function redactReason(reason: string): string {
  return reason.replace(COMMAND_LINE, '$1 ...": cannot be run').replace(CHECK_OUTPUT, "$1").replace(CREDENTIALS, "//");
}
