import { messageOf } from '../../base/errors.ts';
import type { JobUsers, UserInfo } from '../../base/process/system-job-users.ts';
import type { ChildCommand, Launcher, LaunchListener } from '../hosts/host-protocol.ts';
import { lookUpUser } from '../hosts/system-environment.ts';

/** On a node with `job-user`, decides which user a command runs as, and has `next` start it. */
export class UserLauncher implements Launcher {
  readonly #next: Launcher;
  readonly #users: JobUsers;

  constructor(next: Launcher, users: JobUsers) {
    this.#next = next;
    this.#users = users;
  }

  launch(command: ChildCommand, listener: LaunchListener): void {
    if (command.user === '') return this.#launchAs(this.#users.jobUser, command, listener);
    void this.#allowedUser(command.user)
      .catch(messageOf)
      .then((user) => {
        if (typeof user === 'string') listener.failed(`shell: su ${command.user}: ${user}`);
        else this.#launchAs(user, command, listener);
      });
  }

  #launchAs(runAs: UserInfo, command: ChildCommand, listener: LaunchListener): void {
    this.#next.launch({ ...command, runAs, environment: { ...runAs.environment, ...command.environment } }, listener);
  }

  /** Returns an error message for a user or group that the administrator has not allowed. */
  async #allowedUser(text: string): Promise<UserInfo | string> {
    const user = await lookUpUser(text);
    if (typeof user === 'string') return user;
    const { jobUser, suUsers } = this.#users;
    const listed = [jobUser, ...suUsers].filter(({ uid }) => uid === user.uid);
    if (listed.length === 0) return 'this node does not allow that user: an administrator can add it to su-users';
    if (listed.some(({ groups }) => groups.includes(user.gid))) return user;
    return `the user is not in that group: an administrator can add ${text} to su-users`;
  }
}
