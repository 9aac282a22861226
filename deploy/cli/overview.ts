// The commands that plain `tsswarm --help` lists, by task. It must fit in 35 lines of 80 columns. Data only.

export type Task = readonly [title: string, summaries: Readonly<Record<string, string>>];

export const TASKS: readonly Task[] = [
  [
    "Run your application (in its directory, or with -p STACK)",
    {
      up: "Build and deploy the Compose project",
      status: "Show whether everything is all right",
      logs: "Follow the logs of the stack, or show those of one service",
      rollback: "Return to an earlier release",
      releases: "List the releases",
      env: "Manage the stack's variables",
      exec: "Run a command in a service",
      down: "Remove the stack, except for its volumes",
    },
  ],
  [
    "Find a problem",
    {
      why: "Explain where a service runs, or why it does not",
      top: "Show the busiest nodes and services",
      doctor: "Check this host, or with --cluster list the cluster's risks",
      dashboard: "Open the web dashboard",
    },
  ],
  [
    "Manage the parts",
    {
      service: "Scale, update and inspect services, and run jobs",
      secret: "Store passwords and keys",
      volume: "Back up, restore and move data",
      route: "Show HTTP routes and their certificates",
    },
  ],
  [
    "Run the cluster",
    {
      swarm: "Create or join a cluster, and change its settings",
      node: "Add, drain and remove hosts",
      user: "Give people and CI access",
      context: "Connect to a cluster from another host",
      system: "Back up, restore and upgrade the cluster, and free disk space",
    },
  ],
];
