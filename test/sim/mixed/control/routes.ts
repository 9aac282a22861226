// Gives the web service HTTPS routes, whose hosts, passwords and maintenance change. Every worker is a router.

import { defined } from "../../../../proto/base/assert.ts";
import { RouteConfig } from "../../../../proto/gen/route-specs.ts";
import { routesOf } from "../../../../proto/model/routes/routes.ts";
import { versionId } from "../../../../proto/model/secrets/files.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { pick } from "../../updates/specs.ts";
import { SECRET } from "../deploys.ts";
import type { Command, Feature, World } from "../feature.ts";
import { WEB } from "../stack.ts";
import type { Router } from "./router.ts";

const EXTRA_HOSTS = [[], ["a.example.com"], ["x.b.example.com", "*.b.example.com"]];

export function routes({ fork, hosts, trace }: World, routers: ReadonlyMap<string, Router>): Feature {
  const random = fork();
  const maintenance: Command = ({ control }) => {
    const enabled = random.float() < 0.5;
    trace(`turn maintenance ${enabled ? "on" : "off"}`);
    return control.setRouteMaintenance({ ref: "www.example.com", enabled }, LOCAL);
  };
  return {
    commands: [maintenance],
    agent: (nodeId) => defined(routers.get(nodeId), "a worker's router"),
    configure: (spec) => {
      if (spec.name !== WEB) return spec;
      const route = {
        ...RouteConfig.create({ port: 8080, options: { basicAuthSecret: SECRET } }),
        hosts: ["www.example.com", ...pick(random, EXTRA_HOSTS)],
      };
      return { ...spec, routes: { routes: [route] } };
    },
    restProblem: ({ fileVersions, secrets, services, tasks }) => {
      const routed = services.all().filter(({ spec }) => routesOf(spec).length > 0);
      const expected = [
        ...routed.flatMap(({ spec }) => routesOf(spec)).flatMap((route) => route.hosts),
        ...routed
          .flatMap(({ id }) => tasks.byService(id))
          .flatMap(({ id }) => (hosts.stateOf(id) === TaskState.RUNNING ? id : [])),
      ].sort();
      const [users] = secrets
        .byName(SECRET)
        .map(({ current, id }) => fileVersions.get(versionId({ id, version: current })));
      for (const router of routers.values()) {
        for (const { maintenance: isOn = false, resources, serviceId } of router.table.routing.route.values()) {
          if (resources?.htpasswd !== new TextDecoder().decode(users?.data))
            return `router ${router.nodeId} has outdated passwords`;
          if (isOn !== (services.get(serviceId)?.maintenance !== undefined))
            return `router ${router.nodeId} missed a change of maintenance`;
        }
        const served = [
          ...router.table.routing.route.values().flatMap(({ config }) => config?.hosts ?? []),
          ...router.targets().map(({ taskId }) => taskId),
        ].sort();
        if (served.join() !== expected.join())
          return `router ${router.nodeId} serves ${served.join()} instead of ${expected.join()}`;
      }
      return undefined;
    },
  };
}
