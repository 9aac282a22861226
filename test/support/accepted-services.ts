// Unusual services that Docker accepts, in the JSON of its API. They may use the networks "app" and "inner", which is
// internal.

interface Accepted {
  readonly change: Readonly<Record<string, object>>;
  /** The only warning that tsswarm gives. */
  readonly warning?: RegExp;
  /** Managers of earlier releases must not receive it. */
  readonly isNew?: true;
}

const IMAGE = "tsswarm/demo:1";

const task = (TaskTemplate: object): Accepted["change"] => ({ TaskTemplate });
const container = (more: object): Accepted["change"] => task({ ContainerSpec: { Image: IMAGE, ...more } });
const on = (...Networks: readonly object[]): Accepted["change"] => task({ Networks });
const spread = (...keys: readonly string[]): Accepted["change"] =>
  task({ Placement: { Preferences: keys.map((SpreadDescriptor) => ({ Spread: { SpreadDescriptor } })) } });
const reserve = (resource: object): Accepted["change"] =>
  task({ Resources: { Reservations: { GenericResources: [resource] } } });
const publish = (...Ports: readonly object[]): Accepted["change"] => ({ EndpointSpec: { Ports } });
const HOST_PORT = publish({ TargetPort: 80, PublishedPort: 8_080, PublishMode: "host" });

export const ACCEPTED_SERVICES: Readonly<Record<string, Accepted>> = {
  "whitespace in a variable's name": { change: container({ Env: ["A B=1"] }) },
  "a hostname that is no DNS name": { change: container({ Hostname: `a b!${"c".repeat(60)}` }) },
  "a user of a domain and no group": { change: container({ User: "me@example.org:", Groups: ["domain users"] }) },
  "a cleared entrypoint": { change: container({ Command: [""], Args: ["sleep", "9"] }) },
  "an empty first argument": { change: container({ Command: ["echo"], Args: [""] }) },
  "a wildcard host and a search domain with a final dot": {
    change: container({ Hosts: ["10.0.0.7 *.db"], DNSConfig: { Search: ["example.org."] } }),
  },
  "a host entry of one word": {
    change: container({ Hosts: ["db:10.0.0.7"] }),
    warning: /^host entry "db:10\.0\.0\.7" has no effect/,
  },
  'a mount with ".."': {
    change: container({ Mounts: [{ Type: "bind", Source: "/srv/app/../db", Target: "/a/../b", ReadOnly: true }] }),
    isNew: true,
  },
  "a port's protocol and mode in capitals": {
    change: { EndpointSpec: { Ports: [{ TargetPort: 80, Protocol: "TCP", PublishMode: "Host" }] } },
  },
  "a sysctl with slashes": { change: container({ Sysctls: { "net/ipv4/ip_forward": "1" } }) },
  "an empty label key and a long value": { change: { Labels: { "": "", rule: "x".repeat(5_000) } } },
  "a health check without CMD": {
    change: container({ Healthcheck: { Test: ["curl", "localhost"] } }),
    warning: /^the health check never runs/,
  },
  "a health check without a command": {
    change: container({ Healthcheck: { Test: ["CMD"] } }),
    warning: /^the health check never runs/,
  },
  "a disabled health check with arguments": { change: container({ Healthcheck: { Test: ["NONE", "x"] } }) },
  "a misspelt constraint": {
    change: task({ Placement: { Constraints: ["node.rol!=manager"] } }),
    warning: /^no node can meet constraint node\.rol!=manager, so no task will start: unknown key node\.rol; /,
    isNew: true,
  },
  "a constraint on an invalid address": {
    change: task({ Placement: { Constraints: ["node.ip==10.0.0.0/40"] } }),
    warning: /"10\.0\.0\.0\/40" is not an IP address/,
    isNew: true,
  },
  "a preference that names no label": {
    change: spread("zone"),
    warning: /^placement preference "zone" has no effect/,
    isNew: true,
  },
  "a repeated preference": { change: spread("node.labels.a", "node.labels.a") },
  "unusual platforms": { change: task({ Placement: { Platforms: [{}, { OS: "Linux", Architecture: "x86-64" }] } }) },
  "a limit per node in global mode": {
    change: { ...task({ Placement: { MaxReplicas: 1 } }), Mode: { Global: {} } },
    warning: /has no effect on a global service$/,
  },
  "a rollback that rolls back": {
    change: { RollbackConfig: { FailureAction: "rollback" } },
    warning: /"rollback" acts as "pause"/,
    isNew: true,
  },
  "a rollback config for a job": {
    change: { Mode: { ReplicatedJob: {} }, RollbackConfig: { Parallelism: 2 } },
    warning: /^the rollback config has no effect on a job$/,
  },
  "a named resource": { change: reserve({ NamedResourceSpec: { Kind: "card", Value: "one" } }), isNew: true },
  "none of a resource": { change: reserve({ DiscreteResourceSpec: { Kind: "card", Value: 0 } }) },
  "ports of the same name": { change: publish({ Name: "a b", TargetPort: 1 }, { Name: "a b", TargetPort: 2 }) },
  "301 ports": {
    change: publish(...Array.from({ length: 301 }, (_, at) => ({ TargetPort: 80, PublishedPort: 10_000 + at }))),
    isNew: true,
  },
  "aliases that are no DNS names": { change: on({ Target: "app", Aliases: ["a b", "-"] }) },
  "a wildcard and a template as aliases": {
    change: on({ Target: "app", Aliases: ["*.web", "web{{.Task.Slot}}"] }),
    warning: /^network app: wildcards and templates in aliases are not expanded \(\*\.web, web\{\{/,
  },
  "a driver option": {
    change: on({ Target: "app", DriverOpts: { color: "red" } }),
    warning: /^network app: driver options have no effect \(color\)$/,
    isNew: true,
  },
  "the default bridge": { change: on({ Target: "bridge" }, { Target: "app" }), isNew: true },
  "the default bridge and an internal network": {
    change: on({ Target: "bridge" }, { Target: "inner" }),
    warning: /^network bridge gives no external access/,
    isNew: true,
  },
  "an alias on the host network": {
    change: on({ Target: "host", Aliases: ["db"] }),
    warning: /^network host: aliases have no effect/,
  },
  "a host port on the host network": {
    change: { ...on({ Target: "host" }), ...HOST_PORT },
    warning: /^port 80 in mode host is not published: tasks on network host /,
  },
  "a host port on an internal network": {
    change: { ...on({ Target: "inner" }), ...HOST_PORT },
    warning: /^port 80 in mode host is not published: the service is only on internal networks/,
  },
};

/** A service without replicas, unless the change sets a mode. */
export function serviceBody(name: string, change: Accepted["change"]): Readonly<Record<string, unknown>> {
  return {
    Name: name,
    Mode: { Replicated: { Replicas: 0 } },
    ...change,
    TaskTemplate: { ContainerSpec: { Image: IMAGE }, ...change["TaskTemplate"] },
  };
}
