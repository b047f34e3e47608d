#!/usr/bin/env bash
# Applies a new version or changed settings to the running cluster of compose.yaml, without an outage. See docs/compose.md.
#   deploy/roll.sh [--rollback] [options of `docker compose`, such as --file or --project-name]
# It keeps no state outside the containers, so it can be repeated after a failure or an interruption. It also runs in the
# checkout of the previous release, for a rollback, and with the Bash 3.2 of macOS.
set -euo pipefail

readonly OLDEST_COMPOSE=2.26.0
readonly READY_SECONDS=${ROLL_READY_SECONDS:-300}
readonly DRAIN_SECONDS=${ROLL_DRAIN_SECONDS:-3600}
readonly LABEL=com.docker.compose
# Containers with the same revision have the same image and settings.
readonly REVISION="{{.Image}}/{{index .Config.Labels \"$LABEL.config-hash\"}}"
# Starts the container name of a new agent that is drained until it takes over.
readonly STANDBY=carillon-standby-
# Keeps Git Bash from rewriting arguments that look like paths.
export MSYS_NO_PATHCONV=1

main() {
  local steps='roll_servers roll_agents' step
  case ${1:-} in
    --rollback) steps='roll_agents roll_servers' && shift ;;
    --help | -h) sed -n '2,3s/^# //p' "$0" && exit ;;
  esac
  compose_command=(docker compose "$@")
  check_prerequisites
  servers=$(services_with_command server s1 s2 s3)
  agents=$(services_with_command agent agent)

  build_images
  # This also proves that the new image starts.
  run_task secrets
  check_same_files
  for step in $steps; do $step; done
  update_other_services
  say 'the cluster is up to date'
}

check_prerequisites() {
  local version
  [[ $READY_SECONDS,$DRAIN_SECONDS =~ ^[1-9][0-9]*,[1-9][0-9]*$ ]] ||
    fail 'ROLL_READY_SECONDS and ROLL_DRAIN_SECONDS must be positive whole numbers'
  version=$(docker compose version --short)
  # Some builds report `dev`.
  [[ $version != *.* ]] || printf '%s\n' $OLDEST_COMPOSE "${version#v}" | sort -c -t . -k 1,1n -k 2,2n 2>/dev/null ||
    fail "Docker Compose $OLDEST_COMPOSE or later is required; this is $version"
  config=$(compose --profile '*' config)
  [ -n "$(compose ps --quiet s1 s2 s3)" ] || fail 'the cluster is not running: start it with `docker compose up --detach`'
  # The enabled services, and those that were started with another profile.
  services=$({
    compose config --services
    compose --profile '*' ps --services --orphans=false
  } | sort -u | grep -vxE 'secrets|tokens|cli|demo')
}

# Carillon's image comes first, because others may be based on it.
build_images() {
  local service derived=''
  for service in $services; do
    [ -n "$(setting "$service" build)" ] || continue
    [ "$(setting "$service" image)" != "$(setting secrets image)" ] ||
      fail "the service $service has its own \`build\`, so it also needs its own \`image\` name"
    derived+=" $service"
  done
  compose build secrets
  [ -z "$derived" ] || compose build $derived
}

# A forgotten --file or --env-file would silently remove settings. `secrets` has just been created with the current files.
check_same_files() {
  local files="{{index .Config.Labels \"$LABEL.project.config_files\"}}" current file
  files+=",{{index .Config.Labels \"$LABEL.project.environment_file\"}}"
  current=$(inspect "$files" $(containers secrets))
  while read -r file; do
    [[ ! -e $file || ,$current, == *[,/\\]"${file##*[/\\]},"* || $file == */.env ]] ||
      fail "the cluster was started with $file: pass the same --file and --env-file options, or delete the file"
  done < <(inspect "$files" $(containers $servers $agents) | tr , '\n')
}

roll_servers() {
  local server other order=''
  # A server that an earlier attempt left broken comes first, since the others are needed for the quorum.
  for server in $servers; do
    if is_server_ready "$(containers "$server")"; then order="$order $server"; else order="$server $order"; fi
  done
  for server in $order; do
    for other in $servers; do
      [ "$other" = "$server" ] || wait_until is_server_ready "$(containers "$other")" ||
        fail "$other is not ready, so $server was not replaced. If the cluster is down, use \`docker compose up --detach\`"
    done
    say "updating $server"
    # Not --no-deps: older versions of Compose would then replace all servers at the next plain `up`.
    compose up --detach "$server" && wait_until is_server_ready "$(containers "$server")" ||
      fail "$server did not become ready; the other servers keep running. Fix the cause and repeat the command"
  done
}

roll_agents() {
  local service
  run_task tokens
  old_agents=''
  for service in $agents; do replace_agents "$service"; done
  [ -z "$old_agents" ] || retire_agents $old_agents
}

# Starts a full set of up-to-date agents, and switches to them from the outdated ones, which it adds to `old_agents`.
# A job without `targets` runs on every agent that takes work, so an agent and its replacement must never both do so.
replace_agents() {
  local service=$1 scale revision id current='' old='' new
  scale=$(scale_of "$service")
  [ "$scale" = "$(configured_scale "$service")" ] ||
    say "$service keeps its $scale containers, more than configured: \`docker compose up --detach --no-recreate\` removes the others afterwards"
  # `up` would start the stopped ones again.
  remove $(containers --status created --status exited --status restarting --status dead "$service")
  remove $(placeholders "$service")

  # Only a container reliably shows the revision that Compose would create.
  new=$(create_agents "$service" 1)
  revision=$(inspect "$REVISION" "$new")
  remove "$new"
  for id in $(containers "$service"); do
    if [ "$(inspect "$REVISION" "$id")" = "$revision" ] && ! is_retiring "$id"; then current+=" $id"; else old+=" $id"; fi
  done

  say "updating $service: $scale containers"
  new=$(create_agents "$service" $((scale - $(count $current))))
  if [ -n "$new" ]; then
    [ -z "$old" ] || register_drained "$service" $new || abandon_agents "$service" $new
    docker start $new >/dev/null || :
  fi
  for id in $current $new; do wait_until is_healthy "$id" || abandon_agents "$service" $new; done
  hand_over "$old" "$current $new"
  old_agents+=$old
}

# register_drained SERVICE CONTAINER…: only a member can be drained, but an agent takes work as soon as it joins. So a
# placeholder without slots joins first, is drained, and leaves its data directory to the container.
register_drained() {
  local service=$1 id word directory command=()
  shift
  while IFS= read -r word; do command+=("$word"); done < <(inspect '{{join .Config.Cmd "\n"}}' "$1")
  directory=$(inspect '{{join .Config.Env "\n"}}' "$1" | sed -n 's/^CARILLON_DATA_DIR=//p')
  for id; do
    docker rename "$id" "$STANDBY$(container_name "$id")" &&
      compose run --detach --no-deps --name "carillon-placeholder-$id" "$service" \
        "${command[@]}" --slots=0 --node-name="$(node_names "$id")" >/dev/null || return
  done
  for id; do wait_until is_healthy "carillon-placeholder-$id" || return; done
  swap_nodes "$(node_names "$@")" '' && docker stop $(placeholders "$service") >/dev/null || return
  for id; do
    # `swap_nodes` warns if this had no effect, as with a tmpfs.
    docker cp "carillon-placeholder-$id:${directory:-/data}/." - | docker cp - "$id:${directory:-/data}" || :
  done
  remove $(placeholders "$service")
}

# abandon_agents SERVICE CONTAINER…: removes the new containers that cannot have jobs, and exits.
abandon_agents() {
  local id
  remove $(placeholders "$1")
  for id in "${@:2}"; do
    if is_standby "$id" || ! is_healthy "$id"; then remove_agents "$id"; fi
  done
  fail "a container of $1 did not become ready; the old agents keep running. Fix the cause and repeat the command"
}

# hand_over OLD_CONTAINERS CURRENT_CONTAINERS: a current agent that an operator has drained stays drained.
hand_over() {
  local id name standbys=''
  for id in $2; do if is_standby "$id"; then standbys+=" $id"; fi; done
  [ -n "$1$standbys" ] || return 0
  # A drained agent must not count as up to date if the settings are reverted after an interruption.
  for id in $1; do is_retiring "$id" || docker rename "$id" "carillon-retiring-${id:0:12}"; done
  swap_nodes "$(node_names $1)" "$(node_names $standbys)" ||
    fail 'the new agents could not take over. Fix the cause and repeat the command'
  for id in $standbys; do
    name=$(container_name "$id")
    docker rename "$id" "${name#"$STANDBY"}"
  done
}

# swap_nodes NAMES_TO_DRAIN NAMES_TO_UNDRAIN: runs in one container, which finishes even if this script is killed.
swap_nodes() {
  compose run --rm --no-deps -T --entrypoint node cli --input-type=module --eval "$SWAP_NODES" "$1" "$2" </dev/null
}

# Separate CLI commands would leave a single agent's jobs without a node for seconds. Pipelined requests reach the log
# together and in order. The program is inline so that it does not depend on the image's version.
readonly SWAP_NODES='
import { once } from "node:events";
import { readFileSync } from "node:fs";
import net from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import tls from "node:tls";

const [TRIES_MAX, REQUEST_MS, RETRY_MS] = [30, 10_000, 500];
const [leaving, arriving] = process.argv.slice(1).map((names) => names.split(/\s+/).filter(Boolean));
const servers = process.env.CARILLON_URL.split(",").map((url) => new URL(url));
const token = process.env.CARILLON_TOKEN ?? readFileSync("/run/secrets/server/api-token", "utf8").trim();
for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"]) process.on(signal, () => {});

async function remainingSteps(server) {
  const options = { headers: { Authorization: `Bearer ${token}` }, signal: AbortSignal.timeout(REQUEST_MS) };
  const response = await fetch(new URL("/v1/members?consistent=true", server), options);
  if (!response.ok) throw new Error(await response.text());
  const members = await response.json();
  const find = (name) => members.find((node) => node.Name === name && node.is_alive);
  const offline = arriving.filter((name) => !find(name));
  if (offline.length > 0) throw new Error(`new agents are offline: ${offline.join(", ")}`);
  const drains = leaving.filter((name) => (find(name) ?? members.find((node) => node.Name === name))?.is_drained === false);
  const undrains = arriving.filter((name) => find(name).is_drained);
  if (drains.length > 0 && arriving.length > 0 && undrains.length === 0)
    console.error("roll: warning: the new agents did not start drained, so jobs without targets may have run on both sets");
  const steps = [];
  // Alternating keeps the number of working agents constant, even if the requests take effect one by one.
  while (drains.length + undrains.length > 0) {
    if (drains.length > 0) steps.push(`${drains.pop()}/drain`);
    if (undrains.length > 0) steps.push(`${undrains.pop()}/undrain`);
  }
  return steps;
}

async function send({ protocol, host, hostname, port }, steps) {
  const socket = (protocol === "https:" ? tls : net).connect({ host: hostname, port });
  const head = `HTTP/1.1\r\nHost: ${host}\r\nAuthorization: Bearer ${token}\r\nContent-Length: 0\r\n`;
  socket.write(`${steps.map((step) => `POST /v1/nodes/${step} ${head}`).join("\r\n")}Connection: close\r\n\r\n`);
  await once(socket.setTimeout(REQUEST_MS, () => socket.destroy()).resume(), "close");
}

let problem;
for (let tries = 0; tries < TRIES_MAX; tries += 1) {
  try {
    const server = servers[tries % servers.length];
    const steps = await remainingSteps(server);
    if (steps.length === 0) process.exit(0);
    problem = `the cluster did not accept ${steps.join(", ")}`;
    await send(server, steps);
  } catch (error) {
    problem = error.cause?.message ?? error.message;
    await pause(RETRY_MS);
  }
}
console.error(`roll: ${problem}`);
process.exit(1);
'

# The configured scale, or a higher one from `--scale`. Counts by revision, because an interruption leaves two sets.
scale_of() {
  local id
  {
    configured_scale "$1"
    for id in $(containers --status running --status restarting "$1"); do
      is_retiring "$id" || inspect "$REVISION" "$id"
    done | sort | uniq -c | awk '{ print $1 }'
  } | sort -n | tail -n 1
}

configured_scale() {
  { setting "$1" scale && setting "$1" '  replicas'; } | awk '{ scale = $2 } END { print NR ? scale : 1 }'
}

# create_agents SERVICE NUMBER: prints the IDs of the new containers, which are not started.
create_agents() {
  [ "$2" -gt 0 ] || return 0
  local existing
  existing=$(containers "$1") &&
    compose up --no-start --no-recreate --scale "$1=$(($(count $existing) + $2))" "$1" >&2 &&
    containers --status created "$1"
}

# Stopping an agent would terminate its jobs after the drain timeout, so wait until it has none.
retire_agents() {
  local names members busy deadline=$((SECONDS + DRAIN_SECONDS))
  names=$(node_names "$@")
  say 'waiting for the jobs on the old agents'
  while :; do
    members=$(cli cluster members)
    # The column SLOTS is USED/TOTAL.
    busy=$(grep -wF "$names" <<<"$members" | grep -E ' [1-9][0-9]*/[0-9]+ ') || break
    [ $SECONDS -lt $deadline ] ||
      fail "old agents still run jobs after $DRAIN_SECONDS s. Wait or cancel the runs, and repeat the command:"$'\n'"$busy"
    sleep 5
  done
  remove_agents "$@"
}

remove_agents() {
  local name names
  names=$(node_names "$@")
  remove "$@"
  # The cluster lists a drained node for much longer, expecting it back.
  for name in $names; do cli node undrain "$name" >/dev/null 2>&1 || :; done
}

update_other_services() {
  local others
  others=$(grep -vxF "$servers"$'\n'"$agents" <<<"$services") || return 0
  compose up --detach --no-deps $others
  # Compose does not notice changes to mounted files, such as the alerts.
  if grep -qx prometheus <<<"$others"; then compose restart --no-deps prometheus; fi
}

# Runs a setup service in a new container. If Compose replaced it, some versions would stop all that depends on it.
run_task() {
  local id
  remove $(containers "$1")
  compose up --no-start --no-recreate "$1"
  id=$(containers "$1")
  docker start --attach "$id" >/dev/null || fail "the service $1 failed. Fix the cause and repeat the command"
}

# wait_until CHECK CONTAINER: gives up as soon as the container exits, and then shows its log.
wait_until() {
  local state='{{.State.Running}} {{.RestartCount}}' first deadline=$((SECONDS + READY_SECONDS))
  [ -n "$2" ] && first=$(inspect "$state" "$2") || return 1
  until "$1" "$2"; do
    if [[ $first == false* || $(inspect "$state" "$2") != "$first" || $SECONDS -ge $deadline ]]; then
      docker logs --tail 20 "$2" >&2
      return 1
    fi
    sleep 1
  done
}

is_healthy() {
  [ "$(inspect '{{.State.Status}} {{.State.Health.Status}}' "$1" 2>/dev/null)" = 'running healthy' ]
}

# Docker reports a failure only after three checks, so query the server too.
is_server_ready() {
  is_healthy "$1" && docker exec "$1" bash -c 'exec 3<>/dev/tcp/127.0.0.1/8080 &&
    printf "GET /readyz HTTP/1.0\r\n\r\n" >&3 && read -r -t 5 _ status _ <&3 && [ "$status" = 200 ]' 2>/dev/null
}

is_retiring() { [[ $(container_name "$1") == carillon-retiring-* ]]; }
is_standby() { [[ $(container_name "$1") == "$STANDBY"* ]]; }
container_name() { inspect '{{.Name}}' "$1" | cut -c 2-; }
node_names() { [ $# = 0 ] || inspect '{{.Config.Hostname}}' "$@"; }
placeholders() { compose ps --all --format '{{.Name}}' "$1" | grep ^carillon-placeholder- || :; }

# services_with_command COMMAND SERVICE…: the given services, and those that an override file adds with the same command.
services_with_command() {
  local service
  for service in $services; do
    if [[ " ${*:2} " == *" $service "* || $(definition "$service") == *$'    command:\n      - '$1$'\n'*CARILLON_* ]]; then
      echo "$service"
    fi
  done
}

definition() { awk -v name="  $1:" '/^[^ ]/ { top = $0 } /^  [^ ]/ { key = $0 } top == "services:" && key == name' <<<"$config"; }
setting() { definition "$1" | grep "^    $2:" || :; }

# Omits the containers of `docker compose run`.
containers() {
  local ids
  ids=$(compose ps --all --quiet "$@") || return
  [ -z "$ids" ] || inspect "{{.Id}} {{index .Config.Labels \"$LABEL.oneoff\"}}" $ids | sed -n 's/ False$//p'
}

remove() { [ $# = 0 ] || { docker stop "$@" && docker rm "$@"; } >/dev/null; }
compose() { "${compose_command[@]}" "$@"; }
cli() { compose run --rm --no-deps -T cli "$@" </dev/null; }
inspect() { docker container inspect --format "$@"; }
count() { echo $#; }
say() { printf 'roll: %s\n' "$*"; }

fail() {
  say "$@" >&2
  exit 1
}

main "$@"
