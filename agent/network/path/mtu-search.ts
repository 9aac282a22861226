// Finds a path's MTU by binary search. If a path silently drops large packets, the kernel never learns its MTU and
// connections hang under load. The caller supplies the probe.

/** Sends one packet of this size, including headers, and returns whether it arrived. Rejects only on cancellation. */
export type TryPacket = (bytes: number) => Promise<boolean>;

/** The minimum MTU of IPv6. A smaller reported value is a misconfiguration or an attack. */
export const PATH_MTU_MIN = 1_280;
/** Consecutive losses before a size counts as too large, since packets are also lost for other reasons. */
const TRIES = 3;

/**
 * Returns the largest size that arrives, up to `full` bytes. Returns undefined if minimum-size packets are lost too, or
 * if the path changed during the search.
 */
export async function searchPathMtu(tryPacket: TryPacket, full: number): Promise<number | undefined> {
  const crosses = async (bytes: number): Promise<boolean> => {
    for (let tries = 0; tries < TRIES; tries += 1) if (await tryPacket(bytes)) return true;
    return false;
  };
  let [passed, lost] = [Math.min(PATH_MTU_MIN, full), full];
  if (!(await crosses(passed))) return undefined;
  if (await crosses(full)) return full;
  while (lost - passed > 1) {
    const middle = Math.floor((passed + lost) / 2);
    if (await crosses(middle)) passed = middle;
    else lost = middle;
  }
  // Verify the result, so that a brief outage is not mistaken for a low MTU.
  return (await crosses(passed)) && !(await crosses(lost)) ? passed : undefined;
}
