// Top-level shortcuts for subcommands, as in Docker: `tsswarm pull` is `tsswarm image pull`.

import type { ShortForm } from "./command-types.ts";
import { CONTAINER_COMMANDS } from "./container/commands.ts";

export const SHORT_FORMS: readonly ShortForm[] = [
  ...CONTAINER_COMMANDS.filter(({ name }) => name !== "diff" && name !== "logs"),
  {
    name: "logs",
    is: ["container logs"],
    description: "Show the logs of a stack, service, task or container",
    load: async () => (await import("./logs.ts")).addLogs,
  },
  {
    name: "diff",
    is: ["container diff"],
    description: "Show changes to the cluster, or to a container's files",
    load: async () => (await import("./history/diff.ts")).addDiff,
  },
  {
    name: "build",
    is: ["image build", "builder build"],
    description: "Build an image from a Dockerfile",
    load: async () => (await import("./build/flags.ts")).addBuild,
  },
  {
    name: "events",
    is: ["system events"],
    description: "Show live and past events",
    load: async () => (await import("./system/events.ts")).addEvents,
  },
  {
    name: "history",
    is: ["image history"],
    description: "Show the history of an image",
    load: async () => (await import("./image/history.ts")).addHistory,
  },
  {
    name: "images",
    is: ["image ls", "image list"],
    description: "List images",
    load: async () => (await import("./image/ls.ts")).addLs,
  },
  {
    name: "import",
    is: ["image import"],
    description: "Import the contents from a tarball to create a filesystem image",
    load: async () => (await import("./image/load.ts")).addImport,
  },
  {
    name: "load",
    is: ["image load"],
    description: "Load an image from a tar archive or STDIN",
    load: async () => (await import("./image/load.ts")).addLoad,
  },
  {
    name: "pull",
    is: ["image pull"],
    description: "Download an image from a registry",
    load: async () => (await import("./image/pull.ts")).addPull,
  },
  {
    name: "push",
    is: ["image push"],
    description: "Upload an image to a registry",
    load: async () => (await import("./image/push.ts")).addPush,
  },
  {
    name: "rmi",
    is: ["image rm", "image remove"],
    description: "Remove one or more images",
    load: async () => (await import("./image/names.ts")).addRm,
  },
  {
    name: "save",
    is: ["image save"],
    description: "Save one or more images to a tar archive (streamed to STDOUT by default)",
    load: async () => (await import("./image/save.ts")).addSave,
  },
  {
    name: "tag",
    is: ["image tag"],
    description: "Create a tag TARGET_IMAGE that refers to SOURCE_IMAGE",
    load: async () => (await import("./image/names.ts")).addTag,
  },
];

/** Returns all names of a command that has a shortcut, such as "image pull" and "pull". */
export function commandAliases(path: string): readonly string[] {
  const form = SHORT_FORMS.find(({ is, name }) => name === path || is.includes(path));
  return form === undefined ? [] : [...form.is, form.name];
}
