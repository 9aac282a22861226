// The names that `stack deploy --allow` takes.

/** The stack file keys that weaken a container's isolation, each with its field in ContainerSpec. */
export const PRIVILEGES = {
  privileged: "privileged",
  devices: "devices",
  pid: "pidMode",
  ipc: "ipcMode",
  seccomp: "seccomp",
  apparmor: "apparmor",
  userns: "usernsMode",
} as const;

export type Privilege = keyof typeof PRIVILEGES;

export const ALLOWANCES: readonly Privilege[] = Object.keys(PRIVILEGES) as Privilege[];
