// The kinds of resource limits that a node's kernel may be unable to enforce, and how to change that.

/** All but "swap" are cgroup controllers. */
export const LIMIT_KINDS = ["memory", "swap", "cpu", "cpuset", "pids"] as const;
export type LimitKind = (typeof LIMIT_KINDS)[number];

/** The value of each kind of limit, which is positive if it is set. The default swap limit does not count. */
export type LimitValues = Readonly<Partial<Record<LimitKind, number>>>;

type Limits = Readonly<Record<"memoryBytes" | "nanoCpus" | "pids", number>> & {
  readonly memorySwapBytes?: number | undefined;
};

export function limitValuesOf({ memoryBytes, memorySwapBytes = 0, nanoCpus, pids }: Limits): LimitValues {
  return { memory: memoryBytes, swap: memorySwapBytes, cpu: nanoCpus, pids };
}

/** The limits that are set, except those that have the same value in `except`. */
export function limitKindsIn(
  values: LimitValues,
  { except = {} }: { readonly except?: LimitValues | undefined } = {},
): readonly LimitKind[] {
  return LIMIT_KINDS.filter((kind) => (values[kind] ?? 0) > 0 && values[kind] !== except[kind]);
}

export function whyUnenforced(kind: LimitKind): string {
  return `the kernel has no ${kind === "swap" ? "swap accounting" : `${kind} cgroup controller`}`;
}

export function enforcementAdvice(kind: LimitKind, host: string): string {
  const option = kind === "swap" ? "swapaccount=1" : `cgroup_enable=${kind}`;
  return `add ${option} to the kernel command line of ${host} (on a Raspberry Pi, in /boot/firmware/cmdline.txt) and reboot it`;
}
