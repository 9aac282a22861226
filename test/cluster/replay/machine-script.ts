// Replays the recorded single-host commands in dependency order, with the unrecorded setup steps between them.

import { readFileSync } from "node:fs";
import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import type { Player } from "./player.ts";

/** The files of the image that the recordings call busybox. */
export function busyboxFiles(): Buffer {
  const programs = ["sh", "cat", "echo", "hostname", "httpd", "sleep", "stty", "true"];
  return writeTar([
    ...["bin", "etc", "tmp"].map((path) => ({ path, type: "5", mode: 0o755 })),
    { path: "bin/busybox", mode: 0o755, data: readFileSync("/bin/busybox") },
    ...programs.map((name) => ({ path: `bin/${name}`, type: "2", linkPath: "busybox" })),
    { path: "etc/passwd", data: Buffer.from("root:x:0:0::/:/bin/sh\n") },
  ]);
}

/** The docker CLI sends these empty, and they read back that way. */
const CLI_HOST_CONFIG = {
  PortBindings: {},
  Dns: [],
  DnsOptions: [],
  DnsSearch: [],
  Devices: [],
  Ulimits: [],
  BlkioWeightDevice: [],
  BlkioDeviceReadBps: [],
  BlkioDeviceWriteBps: [],
  BlkioDeviceReadIOps: [],
  BlkioDeviceWriteIOps: [],
};

async function create(
  { api }: Player,
  name: string,
  { script, ...more }: { readonly script: string; readonly [field: string]: unknown },
): Promise<void> {
  const HostConfig = { ...CLI_HOST_CONFIG, ...(more["HostConfig"] as object | undefined) };
  await api.ok(`POST /containers/create?name=${name}`, {
    Image: "busybox",
    Cmd: ["sh", "-c", script],
    ...more,
    HostConfig,
  });
}

async function run(...[player, name, config]: Parameters<typeof create>): Promise<void> {
  await create(player, name, config);
  await player.api.ok(`POST /containers/${name}/start`);
}

/** Recorded with Docker 20.10. */
export async function playOldContainers(player: Player): Promise<void> {
  await player.play("version info import", { archive: busyboxFiles() });
  await player.play(`run_rm run_it run_missing run_d ps ps_a exec exec_i exec_t logs logs_f inspect inspect_any top stats_ns stats
    port diff pause unpause rename update restart kill wait stop start start_a attach`);
  await player.play("cp_to", { archive: writeTar([{ path: "hn", data: Buffer.from("host\n") }]) });
  await player.play("cp_from commit export inspect_size rm_multi rmf container_prune create rm");
}

export async function playOldObjects(player: Player): Promise<void> {
  const { api, names } = player;
  await player.play("images images_a image_inspect tag history save");
  await player.play("load load_q", { archive: (await api.call("GET /images/busybox/get")).bytes });
  await player.play(`rmi pull pull_all push search image_prune image_prune_a login df df_v prune builder_prune
    volume_create volume_ls volume_inspect volume_rm volume_prune network_create network_inspect network_ls`);
  await run(player, "r5", { script: "sleep 1000" });
  await player.play("network_connect network_disconnect network_rm network_prune plugin_ls");
  await api.ok("DELETE /containers/r5?force=1");
  names.set(/&since=\d+&until=\d+/g, `&since=1&until=${Date.now() / 1_000}`);
  await player.play("events");
}

/** Recorded with Docker 28. */
export async function playContainers(player: Player): Promise<void> {
  const { api } = player;
  await api.ok("POST /images/create?fromSrc=-&changes=LABEL+a%3Db", writeTar([]));
  await run(player, "r2", { script: "echo o; echo e >&2; sleep 1000" });
  await player.play(`s28_run_rm s28_logs s28_logs_t s28_volume_prune_a s28_inspect_net s28_inspect_multi s28_cp_from s28_stop
    s28_restart s28_exec_d s28_resize s28_system_df s28_system_prune_all s28_images_tree s28_image_inspect_p s28_top_args`);
  await create(player, "sa", { script: "echo hi; exit 3" });
  await run(player, "at", { script: "until [ -e /go ]; do sleep 0.1; done; echo bye; exit 4" });
  await run(player, "ai", { script: "cat", OpenStdin: true });
  await player.play("s28_attach2", {
    meanwhile: () => api.ok("PUT /containers/at/archive?path=/", writeTar([{ path: "go" }])),
  });
  await player.play("s28_start_a s28_attach_i s28_run_i s28_export_import s28_ps_filters", { archive: busyboxFiles() });
}

export async function playCompose(player: Player): Promise<void> {
  await player.play("s28_compose_up s28_compose_logs");
  await player.api.ok("DELETE /containers/comp-db-1?force=1");
  await player.api.ok("POST /containers/comp-web-1/stop?t=0");
  await player.play("s28_compose_ps s28_compose_down");
}
