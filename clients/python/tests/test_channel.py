import asyncio
import json
import socket
import unittest

from carillon._command.channel import Channel


class ChannelTest(unittest.IsolatedAsyncioTestCase):
    async def read(self, data, *, closes):
        loop, seen = asyncio.get_running_loop(), []
        own, child = socket.socketpair()
        child.setblocking(False)
        channel = Channel(seen.append, lambda: seen.append("ended"))
        await loop.create_connection(lambda: channel, sock=own)
        with child:
            await loop.sock_sendall(child, data)
            if closes:
                child.close()
            await asyncio.wait_for(channel.ended, 30)
        channel.close()
        return seen

    async def test_messages_can_share_a_read_or_span_many(self):
        messages = [["ready"], ["update", "a"], ["end", "x" * 2**20], ["update", "b"]]

        seen = await self.read("".join(f"{json.dumps(one)}\n" for one in messages).encode(), closes=True)

        self.assertEqual(seen, [*messages, "ended"])

    async def test_a_malformed_or_oversized_line_ends_the_channel(self):
        for line in (b'oops\n["end"]\n', b"x" * (2**24 + 1)):
            self.assertEqual(await self.read(b'["ready"]\n' + line, closes=False), [["ready"], "ended"])
