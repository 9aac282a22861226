// Why something failed, as it is told outside the cluster. Two common mistakes put a password into such a sentence: a whole command line
// given as the program, and a login in the device of a volume.

/** To the end of the text, which may repeat the line, or be cut short within it. */
const COMMAND_LINE = /(exec: "(?:(?!": )[^\s=])*)[\s=].*/s;
const LOGIN = /\/\/[^\s/]*@/g;

export function outsideReason(reason: string): string {
  return reason.replace(COMMAND_LINE, '$1 ...": cannot be run').replace(LOGIN, "//");
}
