// Replays the recorded registry and swarm commands in dependency order, with the unrecorded setup steps between them.

import { setTimeout as sleep } from "node:timers/promises";
import { ManagerStatus_Reachability, NodeStatus_State } from "../../../proto/gen/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import type { ApiClient } from "../../support/servers/api-client.ts";
import { bound } from "../support/timeouts.ts";
import type { TestLab } from "../support/test-lab.ts";
import { busyboxFiles } from "./machine-script.ts";
import type { Player } from "./player.ts";

export async function playRegistry(player: Player, registry: string): Promise<void> {
  const { api, names } = player;
  names.set(/localhost(:|%3A)5000/g, registry);
  // The recorded services sleep, and would each take their ten seconds to stop.
  await api.ok("POST /images/create?fromSrc=-&repo=busybox&changes=STOPSIGNAL+SIGKILL&changes=CMD+sh", busyboxFiles());
  for (const name of ["nginx:alpine", `${registry}/bb:1`]) await api.ok(`POST /images/busybox/tag?repo=${name}`);
  await player.play("s28_push s28_pull s28_pull_q s28_pull_404 s28_pull_all s28_login_ok s28_run_pull");
}

export async function playSwarm(player: Player, lab: TestLab): Promise<void> {
  player.names.set("10.78.0.1", lab.address("m1"));
  player.names.set('"AutoLockManagers":true', '"AutoLockManagers":false');
  await player.play(`s28_ver s28_swarm_na s28_swarm_init s28_swarm_update s28_join_token s28_join_token_q s28_join_token_rot
    s28_swarm_ca s28_swarm_ca_rot s28_swarm_ca_rot_d s28_swarm_join s28_info s28_node_ls s28_node_ls2 s28_node_inspect
    s28_node_inspect_p s28_node_update s28_node_promote s28_node_demote s28_node_ps s28_node_rm s28_node_rm_f`);
}

export async function playServices(player: Player): Promise<void> {
  player.names.set('"Monitor":5000000000', '"Monitor":1000000');
  player.names.set("sleep 5;", "sleep 0.2;");
  await player.play(`s28_service_create s28_service_ls s28_service_ps s28_service_inspect s28_service_inspect_p s28_service_update
    s28_service_update_img s28_service_scale s28_service_rollback
    s28_stack_deploy s28_stack_deploy2 s28_stack_ls s28_stack_ps s28_stack_services s28_stack_config s28_service_logs s28_task_logs
    s28_stack_rm s28_stack_rm_wait
    s28_secret_create s28_secret_inspect s28_secret_ls s28_secret_rm s28_config_create s28_config_ls s28_config_inspect
    s28_service_create_sec s28_net_overlay s28_net_inspect_v s28_run_ov s28_service_create_job s28_service_create_global
    s28_service_rm s28_config_rm s28_net_rm
    s28_svc_digest s28_svc_logs_make s28_svc_logs s28_svc_logs_f s28_svc_logs_raw s28_task_logs2 s28_inspect_task`);
}

export async function playEvents(player: Player, lab: TestLab): Promise<void> {
  const { api } = player;
  const meanwhile = async (): Promise<void> => {
    await lab.untilRunning("dg", 1);
    await lab.run("service", "update", "-d", "--force", "dg");
    await lab.run("node", "update", "--label-add", "seen=1", "m1");
    await madeAndRemoved(api, "secrets", { Name: "evs", Data: "eA==" });
    await madeAndRemoved(api, "networks", { Name: "evn", Driver: "overlay" });
    await lab.until((view) =>
      view.tasks("dg").find(({ spec, status }) => spec.forceUpdate > 0 && status.state === TaskState.RUNNING),
    );
    await api.ok("POST /containers/create?name=ev", { Image: "busybox", Cmd: ["sleep", "1000"] });
    (await api.open("POST /containers/ev/attach?stream=1&stdout=1")).resume();
    for (const verb of ["start", "kill"]) await api.ok(`POST /containers/ev/${verb}`);
    await api.ok("DELETE /containers/ev?force=1");
    await lab.remove("dg", "lg");
  };
  await player.play("s28_events_swarm");
  await player.play("s28_events", { meanwhile });
}

async function madeAndRemoved(
  api: ApiClient,
  kind: string,
  spec: { readonly Name: string; readonly [field: string]: string },
): Promise<void> {
  await api.ok(`POST /${kind}/create`, spec);
  await api.ok(`DELETE /${kind}/${spec.Name}`);
}

export async function playSecondNode(
  { manager, worker }: { readonly manager: Player; readonly worker: Player },
  lab: TestLab,
): Promise<void> {
  const { JoinTokens } = await manager.api.ok<{ JoinTokens: { Worker: string } }>("GET /swarm");
  worker.names.set(/SWMTKN[\w-]+/g, JoinTokens.Worker);
  worker.names.set("10.79.0.1", lab.address("w1"));
  worker.names.set("10.79.0.2", lab.address("m1"));
  await worker.play("s28_join s28_join_again s28_worker_ls");
  await lab.until((view) => view.node("w1")?.status.state === NodeStatus_State.READY || undefined);
  // Docker had not noticed yet that the node had left.
  await manager.play("s28_node_rm_ok s28_promote");
  await untilRole(lab, { isManager: true });
  await manager.play("s28_demote");
  await untilRole(lab, { isManager: false });
  await worker.play("s28_worker_leave");
  await manager.play("s28_swarm_leave s28_swarm_leave_f");
}

/** Waits until both nodes report this role for the second node. */
async function untilRole(lab: TestLab, { isManager }: { readonly isManager: boolean }): Promise<void> {
  const call = { signal: bound() };
  for (;;) {
    const { managerStatus } = await lab.control.getNode({ ref: "w1" }, call);
    const isReachable = managerStatus?.reachability === ManagerStatus_Reachability.REACHABLE;
    if (isReachable === isManager && (await lab.local("w1").info({}, call)).isManager === isManager) return;
    await sleep(50, undefined, call);
  }
}
