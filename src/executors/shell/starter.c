/*
 * Spawns and reaps the children of a shell host, using half the CPU time that a shell needs. The host
 * (system-starter-launcher.ts) sends orders on descriptor 0 and reads reports from descriptor 1.
 *
 *   order ─► posix_spawn ─┬─ exits quickly ─► ENDED, with all its output, if its process group is empty
 *                         └─ still running ─► STARTED ─► the host opens the pipe and confirms with an empty order
 *                                                └─────► EXITED
 *
 * Each child leads its own session, with default signal handling and only stdio open. This program never reads the
 * output of longer runs, so a run that writes continuously cannot block others. It exits when its host does.
 *
 * On a node with `job-user`, this program is also the only way in which a command changes its user:
 *
 *   starter UID GID GROUPS                        serves orders as above, and runs each child as that user
 *   starter UID GID GROUPS DIRECTORY PROGRAM...   becomes that user and executes one program
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* The largest order that the host sends. */
#define ORDER_BYTES_MAX 131072
/* The capacity of a pipe, unless a child has changed it. */
#define OUTPUT_BYTES_MAX 65536
/* Most children exit within this time. */
#define SHORT_MS 5

/* Followed by NUL-terminated strings: directory, program, arguments and environment variables. */
struct order {
  uint32_t length, run, words, variables;
};

enum type { READY, ENDED, STARTED, EXITED, REFUSED };

/* Followed by `length` bytes of output. */
struct report {
  uint32_t length, run, type, pid;
  /* ENDED, EXITED: the wait(2) status. STARTED: the pipe. READY: a descriptor for the host to test access. */
  uint32_t value;
};

struct child {
  struct child *next;
  uint32_t run;
  pid_t pid;  /* 0 after it has exited. */
  int output; /* -1 once read here or opened by the host. */
  int is_told;
  int64_t started_ms;
};

static struct child *children;
static char reports[4 * OUTPUT_BYTES_MAX];
static size_t reports_length;
static int nothing;
static posix_spawnattr_t attributes;

/* From linux/capability.h, which not every C library provides. */
#define CAPABILITY_VERSION_3 0x20080522
#define GROUPS_MAX 65536

/* The user of all children. Without one, they keep the user of this process. */
static struct {
  int is_set;
  uid_t uid;
  gid_t gid;
  size_t group_count;
  gid_t groups[GROUPS_MAX];
} user;

static void read_user(char **words) {
  user.is_set = 1;
  user.uid = strtoul(words[0], NULL, 10);
  user.gid = strtoul(words[1], NULL, 10);
  for (char *group = strtok(words[2], ","); group != NULL && user.group_count < GROUPS_MAX; group = strtok(NULL, ","))
    user.groups[user.group_count++] = strtoul(group, NULL, 10);
}

/* Exits with the status that a shell would use. */
static _Noreturn void fail(const char *action, const char *name) {
  int error = errno;
  dprintf(2, "cannot %s %s: %s\n", action, name, strerror(error));
  _exit(error == ENOENT ? 127 : 126);
}

/* Uses nothing that a job has specified until the process has the user's rights and no others. */
static _Noreturn void execute_as_user(char *directory, char **words, char **variables) {
  uint32_t header[2] = {CAPABILITY_VERSION_3, 0}, no_capabilities[6] = {0};
  if (setgroups(user.group_count, user.groups) != 0 || setresgid(user.gid, user.gid, user.gid) != 0 ||
      setresuid(user.uid, user.uid, user.uid) != 0)
    fail("change", "the user");
  /* Until exec, this process holds the starter's memory and descriptors, so other jobs must not trace it. */
  if (prctl(PR_SET_DUMPABLE, 0) != 0) fail("protect", "the process");
  /* Capabilities survive a change between two users other than root. This also clears the ambient set. */
  if (syscall(SYS_capset, header, no_capabilities) != 0) fail("drop", "capabilities");
  if (chdir(directory) != 0) fail("enter", directory);
  environ = variables;
  execvp(words[0], words);
  fail("start", words[0]);
}

/* The caller prefixes each variable with "+", so that none of them affects how this program is loaded. */
static _Noreturn void execute_one(char *directory, char **words) {
  /* As JOB_OOM_SCORE in system-processes.ts. The parent cannot set it for another user. */
  int score = user.uid == getuid() ? -1 : open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
  if (score >= 0) dprintf(score, "500");
  for (char **variable = environ; *variable != NULL; variable++)
    if (**variable == '+') ++*variable;
  execute_as_user(directory, words, environ);
}

/* posix_spawn cannot change the user. Returns the child's PID, or 0 on failure. */
static pid_t fork_as_user(char *directory, char **words, char **variables, int output) {
  pid_t pid = fork();
  if (pid != 0) return pid > 0 ? pid : 0;
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, NULL);
  /* The mode lets the user reopen the pipe as /dev/stdout. */
  if (dup2(nothing, 0) < 0 || dup2(output, 1) < 0 || dup2(output, 2) < 0 || fchmod(output, 0666) != 0 || setsid() < 0)
    fail("prepare", words[0]);
  execute_as_user(directory, words, variables);
}

static int64_t now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * INT64_C(1000) + now.tv_nsec / 1000000;
}

static void send_reports(void) {
  for (size_t sent = 0; sent < reports_length;) {
    ssize_t written = write(1, reports + sent, reports_length - sent);
    if (written >= 0) sent += written;
    else if (errno != EINTR) exit(1);
  }
  reports_length = 0;
}

static void report(struct report report, const char *output) {
  if (reports_length + sizeof report + report.length > sizeof reports) send_reports();
  memcpy(reports + reports_length, &report, sizeof report);
  if (report.length > 0) memcpy(reports + reports_length + sizeof report, output, report.length);
  reports_length += sizeof report + report.length;
}

static void tell(struct child *child) {
  if (child->is_told) return;
  child->is_told = 1;
  report((struct report){.run = child->run, .type = STARTED, .pid = child->pid, .value = child->output}, NULL);
}

/* Whether the pipe has no writers left and its contents fit in one report. */
static int is_complete(int output) {
  struct pollfd state = {.fd = output};
  int length;
  return poll(&state, 1, 0) == 1 && (state.revents & POLLHUP) && ioctl(output, FIONREAD, &length) == 0 &&
         length <= OUTPUT_BYTES_MAX;
}

static int is_group_empty(pid_t group) { return kill(-group, 0) != 0 && errno == ESRCH; }

static void on_exit_of(struct child *child, int status) {
  static char output[OUTPUT_BYTES_MAX];
  struct report end = {.run = child->run, .type = EXITED, .pid = child->pid, .value = status};
  if (!child->is_told && is_complete(child->output) && is_group_empty(child->pid)) {
    ssize_t length = read(child->output, output, sizeof output);
    end.type = ENDED;
    end.length = length > 0 ? length : 0;
    close(child->output);
    child->output = -1;
  } else {
    tell(child);
  }
  report(end, output);
  child->pid = 0;
}

static void forget_finished(void) {
  for (struct child **link = &children; *link != NULL;) {
    struct child *child = *link;
    if (child->pid != 0 || child->output != -1) {
      link = &child->next;
      continue;
    }
    *link = child->next;
    free(child);
  }
}

static void wait_for_children(void) {
  int status;
  for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
    for (struct child *child = children; child != NULL; child = child->next)
      if (child->pid == pid) on_exit_of(child, status);
  }
}

static void on_taken(uint32_t run) {
  for (struct child *child = children; child != NULL; child = child->next) {
    if (child->run != run || child->output == -1) continue;
    close(child->output);
    child->output = -1;
  }
}

static char *read_list(char *text, uint32_t count, char **list) {
  for (uint32_t place = 0; place < count; place++, text += strlen(text) + 1) list[place] = text;
  list[count] = NULL;
  return text;
}

/* Returns the child's PID, or 0 on failure. */
static pid_t spawn(struct order order, char *text, int output) {
  static char *lists[ORDER_BYTES_MAX + 2];
  char *directory = text, *program = directory + strlen(directory) + 1;
  char **words = lists, **variables = lists + order.words + 1;
  read_list(read_list(program + strlen(program) + 1, order.words, words), order.variables, variables);
  if (user.is_set) return fork_as_user(directory, words, variables, output);

  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  if (*directory != 0) posix_spawn_file_actions_addchdir_np(&actions, directory);
  posix_spawn_file_actions_adddup2(&actions, nothing, 0);
  posix_spawn_file_actions_adddup2(&actions, output, 1);
  posix_spawn_file_actions_adddup2(&actions, output, 2);
  pid_t pid;
  int error = posix_spawn(&pid, program, &actions, &attributes, words, variables);
  posix_spawn_file_actions_destroy(&actions);
  return error == 0 ? pid : 0;
}

static void start(struct order order, char *text) {
  struct child *child = malloc(sizeof *child);
  int ends[2];
  if (child != NULL && pipe2(ends, O_CLOEXEC) == 0) {
    pid_t pid = spawn(order, text, ends[1]);
    close(ends[1]);
    if (pid != 0) {
      *child = (struct child){children, order.run, pid, ends[0], 0, now_ms()};
      children = child;
      return;
    }
    close(ends[0]);
  }
  free(child);
  report((struct report){.run = order.run, .type = REFUSED}, NULL);
}

static void take_orders(void) {
  static char orders[2 * ORDER_BYTES_MAX];
  static size_t length;
  ssize_t count = read(0, orders + length, sizeof orders - length);
  if (count == 0) exit(0);
  if (count > 0) length += count;
  struct order order;
  size_t taken = 0;
  while (length - taken >= sizeof order) {
    memcpy(&order, orders + taken, sizeof order);
    if (length - taken - sizeof order < order.length) break;
    if (order.words == 0) on_taken(order.run);
    else start(order, orders + taken + sizeof order);
    taken += sizeof order + order.length;
  }
  length -= taken;
  memmove(orders, orders + taken, length);
}

/* Reports children older than SHORT_MS as started. Returns the ms until the next one is due, or -1 if none. */
static int tell_of_older(void) {
  int wait_ms = -1;
  int64_t ms = children == NULL ? 0 : now_ms();
  for (struct child *child = children; child != NULL; child = child->next) {
    if (child->is_told) continue;
    int left_ms = SHORT_MS - (int)(ms - child->started_ms);
    if (left_ms <= 0) tell(child);
    else wait_ms = left_ms; /* The list is newest first, so the last child is due soonest. */
  }
  return wait_ms;
}

static void on_child_signal(int number) { (void)number; }

int main(int count, char **words) {
  if (count >= 4) read_user(words + 1);
  if (count >= 6) execute_one(words[4], words + 5);
  if (count != 1 && count != 4) return 2;

  /* SIGCHLD is unblocked only during ppoll. */
  sigset_t none, child_signal;
  sigemptyset(&none);
  sigemptyset(&child_signal);
  sigaddset(&child_signal, SIGCHLD);
  sigprocmask(SIG_SETMASK, &child_signal, NULL);
  sigaction(SIGCHLD, &(struct sigaction){.sa_handler = on_child_signal, .sa_flags = SA_NOCLDSTOP}, NULL);

  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
  nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
  fcntl(0, F_SETFD, FD_CLOEXEC);
  fcntl(1, F_SETFD, FD_CLOEXEC);

  report((struct report){.type = READY, .value = nothing}, NULL);
  for (;;) {
    wait_for_children();
    int wait_ms = tell_of_older();
    forget_finished();
    send_reports();
    struct timespec wait = {.tv_nsec = wait_ms * 1000000L};
    struct pollfd input = {.fd = 0, .events = POLLIN};
    if (ppoll(&input, 1, wait_ms < 0 ? NULL : &wait, &none) == 1) take_orders();
  }
}
