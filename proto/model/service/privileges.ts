// The names that `stack deploy --allow` takes.

/** The stack file keys that weaken a container's isolation, each with its field in ContainerSpec. */
export const PRIVILEGES = {
  privileged: "privileged",
  devices: "devices",
  pid: "pidMode",
  ipc: "ipcMode",
  seccomp: "seccomp",
} as const;

export type Privilege = keyof typeof PRIVILEGES;

/** "shm_size" is no privilege. It allows replacing the tasks of a service that was deployed without that key's effect. */
export type Allowance = Privilege | "shm_size";

export const ALLOWANCES: readonly Allowance[] = [...(Object.keys(PRIVILEGES) as Privilege[]), "shm_size"];
