// Converts between signal names and the numbers that Linux uses, also in a CLI on another system.

/** In order, starting at 1. A number is displayed with its last name. */
const LINUX =
  "HUP INT QUIT ILL TRAP ABRT/IOT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU URG " +
  "XCPU XFSZ VTALRM PROF WINCH IO/POLL PWR SYS";
const NUMBERS = new Map<string, number>(
  LINUX.split(" ").flatMap((names, index) => names.split("/").map((name) => [`SIG${name}`, index + 1] as const)),
);
const NAMES = new Map([...NUMBERS].map(([name, number]) => [number, name]));
const LARGEST = 64;

/** Accepts "SIGTERM", "TERM", "term" or "15". Returns undefined for an unknown signal. */
export function signalNumber(text: string): number | undefined {
  const upper = text.trim().toUpperCase();
  if (/^\d{1,2}$/.test(upper)) {
    const number = Number(upper);
    return number >= 1 && number <= LARGEST ? number : undefined;
  }
  const realTime = /^(?:SIG)?RTM(IN|AX)(?:([+-])(\d{1,2}))?$/.exec(upper);
  if (realTime !== null) {
    const base = realTime[1] === "IN" ? 34 : LARGEST;
    const offset = Number(realTime[3] ?? 0) * (realTime[2] === "-" ? -1 : 1);
    const number = base + offset;
    return number >= 34 && number <= LARGEST ? number : undefined;
  }
  return NUMBERS.get(upper.startsWith("SIG") ? upper : `SIG${upper}`);
}

/** Returns "SIGTERM" for 15, or undefined if the number has no name. */
export function signalName(number: number): string | undefined {
  return NAMES.get(number);
}
