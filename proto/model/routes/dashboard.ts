// What routers and managers agree on for the team dashboard's route.

/** The TLS server name with which routers reach the dashboard on a manager's cluster port. */
export const DASHBOARD_SERVER_NAME = "swarm-dashboard";

/**
 * A sign-in exists on one manager only. Links therefore start with this path and the manager's node ID. Routers answer
 * it with a cookie that selects the manager, and a redirect to "/".
 */
export const DASHBOARD_MANAGER_PATH = "/.well-known/tsswarm/manager/";
