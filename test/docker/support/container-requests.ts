// Generates bodies for POST /containers/create. Each has a few settings, so that a rejected one hides few others.

import { fc } from "../../support/fast-check.ts";

/** The values to try, by key. */
type Choices = Readonly<Record<string, readonly unknown[]>>;

/** The test creates this local network and this running container. */
export const NETWORK = "own";
export const PEER = "peer";

const MIB = 2 ** 20;
const SECOND = 1e9;

const CONFIG: Choices = {
  Hostname: ["host", "a.b"],
  Domainname: ["test"],
  User: ["0", "1:2"],
  AttachStdin: [true],
  AttachStdout: [true],
  AttachStderr: [true],
  Tty: [true],
  OpenStdin: [true],
  StdinOnce: [true],
  Env: [[], ["B=2", "A=1", "B=3"], ["PATH=/bin", "EMPTY=", "UNSET"], ["=x"]],
  Cmd: [[], ["sleep", "500"]],
  Entrypoint: [[], [""], ["sh", "-c", "sleep 500"], "/httpd"],
  WorkingDir: ["/", "/a/../b/", "relative"],
  Labels: [{}, { b: "2", a: "" }],
  ExposedPorts: [{}, { "81/tcp": {}, "53/udp": {} }, { 82: {} }],
  Volumes: [{}, { "/data": {} }],
  StopSignal: ["SIGQUIT", "int", "9", "nothing"],
  StopTimeout: [0, 3, -1],
  Shell: [["sh", "-c"]],
  OnBuild: [[], ["RUN true"]],
  ArgsEscaped: [true],
  NetworkDisabled: [true],
  Healthcheck: [
    {},
    { Test: ["NONE"] },
    { Test: ["CMD", "true"], Interval: 60 * SECOND, Timeout: SECOND, Retries: 2 },
    { Test: ["CMD-SHELL", "true"], StartPeriod: SECOND, StartInterval: 50 * SECOND },
    { Test: [], Interval: 5 },
  ],
};

const HOST_CONFIG: Choices = {
  NetworkMode: ["default", "bridge", "none", "host", NETWORK, `container:${PEER}`],
  PortBindings: [
    {},
    { "80/tcp": [] },
    { "80/tcp": [{ HostPort: "8080" }], "53/udp": [{ HostIp: "127.0.0.1", HostPort: "5353" }] },
    { "81/tcp": [{ HostIp: "0.0.0.0", HostPort: "8081-8085" }] },
    { "81/tcp": [{ HostPort: "x" }] },
  ],
  RestartPolicy: [
    {},
    { Name: "always" },
    { Name: "on-failure", MaximumRetryCount: 2 },
    { Name: "always", MaximumRetryCount: 2 },
    { Name: "sometimes" },
  ],
  AutoRemove: [true],
  Annotations: [{}, { a: "1" }, { "": "x" }],
  Binds: [[], ["named:/named"], ["named:/named:ro"]],
  Mounts: [[], [{ Type: "volume", Source: "named", Target: "/mounted" }], [{ Type: "tmpfs", Target: "/memory" }]],
  Tmpfs: [{}, { "/run": "size=1m" }],
  VolumesFrom: [[], [PEER], ["absent"]],
  VolumeDriver: ["local"],
  ContainerIDFile: ["/id"],
  ConsoleSize: [[24, 80]],
  CapAdd: [[], ["NET_ADMIN"], ["sys_time", "CAP_NET_ADMIN", "NET_ADMIN"], ["ALL"], ["nothing"]],
  CapDrop: [[], ["mknod", "CHOWN"], ["all"]],
  CgroupnsMode: ["host", "private", "other"],
  Dns: [[], ["192.0.2.1"]],
  DnsOptions: [[], ["ndots:2"]],
  DnsSearch: [[], ["test"]],
  ExtraHosts: [[], ["b:192.0.2.1", "a:host-gateway"], ["a"]],
  GroupAdd: [[], ["5"]],
  IpcMode: ["private", "shareable", "none", `container:${PEER}`, "other"],
  PidMode: [`container:${PEER}`, "container:absent"],
  UTSMode: ["host"],
  UsernsMode: ["host"],
  Links: [[], [PEER], [`/${PEER}:/old/alias`], ["absent"]],
  OomScoreAdj: [500, 2_000],
  Privileged: [true],
  ReadonlyRootfs: [true],
  SecurityOpt: [[], ["no-new-privileges"], ["seccomp=unconfined", "label=disable"], ["nothing"]],
  MaskedPaths: [[]],
  ReadonlyPaths: [[]],
  ShmSize: [MIB, -1],
  Sysctls: [{}, { "kernel.domainname": "test" }],
  Runtime: ["runc", "absent"],
  Isolation: ["default", "hyperv"],
  Init: [false],
  LogConfig: [{}, { Type: "none" }, { Type: "json-file", Config: { "max-size": "1m" } }],
  Memory: [64 * MIB, 1],
  MemorySwap: [-1, 256 * MIB],
  MemoryReservation: [32 * MIB, 1],
  MemorySwappiness: [-1, 0, 50, 101],
  OomKillDisable: [false],
  NanoCpus: [5e8],
  CpuShares: [512],
  CpuPeriod: [50_000, 1],
  CpuQuota: [25_000, -1],
  CpusetCpus: ["0", "x"],
  CpusetMems: ["0"],
  PidsLimit: [0, -1, 100],
  Ulimits: [[], [{ Name: "nofile", Soft: 100, Hard: 200 }]],
  Devices: [[], [{ PathOnHost: "/dev/null", PathInContainer: "/dev/other", CgroupPermissions: "rw" }]],
  DeviceCgroupRules: [[], ["c 1:3 r"]],
  DeviceRequests: [[]],
  BlkioWeightDevice: [[]],
  BlkioDeviceReadBps: [[]],
};

const ENDPOINT: Choices = {
  Aliases: [[], ["b", "a"]],
  Links: [[], [PEER, "absent:alias"]],
  IPAMConfig: [{}, { IPv4Address: "172.16.7.77" }, { IPv4Address: "x" }],
  MacAddress: ["02:00:00:00:00:77", "x"],
  DriverOpts: [{}, { a: "1" }],
  GwPriority: [5],
};

function fewOf(choices: Choices, maxLength: number): fc.Arbitrary<Record<string, unknown>> {
  const settings = Object.entries(choices).flatMap(([key, values]) => values.map((value) => [key, value] as const));
  return fc.array(fc.constantFrom(...settings), { maxLength, size: "max" }).map((some) => Object.fromEntries(some));
}

export const CONTAINER_REQUESTS: fc.Arbitrary<object> = fc.noBias(
  fc
    .tuple(fewOf(CONFIG, 3), fewOf(HOST_CONFIG, 5), fc.option(fewOf(ENDPOINT, 3), { freq: 2 }))
    .map(([config, host, endpoint]) =>
      endpoint === null || "NetworkMode" in host
        ? { ...config, HostConfig: host }
        : {
            ...config,
            HostConfig: { ...host, NetworkMode: NETWORK },
            NetworkingConfig: { EndpointsConfig: { [NETWORK]: endpoint } },
          },
    ),
);
