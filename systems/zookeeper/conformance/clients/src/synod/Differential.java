package synod;

import static synod.Synod.expect;

import java.io.File;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;
import org.apache.zookeeper.server.ServerCnxnFactory;
import org.apache.zookeeper.server.ZooKeeperServer;

/**
 * Sends the same random requests to Synod and to Apache's server, and compares all responses and
 * events. Then it moves the data of Apache's server to Synod and back, and compares the trees.
 */
final class Differential {
  private static final String SUPER = "super:lK75jTNcA+U9vtVEw5vB51mj/w4=";

  private Differential() {}

  /** Takes the arguments of every check, the number of requests, and a seed. */
  public static void main(String[] arguments) {
    // Apache's server hides uncaught exceptions, and its threads keep the process alive.
    try {
      check(arguments);
    } catch (Throwable failure) {
      failure.printStackTrace();
      System.exit(1);
    }
    System.exit(0);
  }

  private static void check(String[] arguments) throws Exception {
    System.setProperty("zookeeper.extendedTypesEnabled", "true");
    System.setProperty("zookeeper.enforceQuota", "true");
    System.setProperty("zookeeper.DigestAuthenticationProvider.superDigest", SUPER);
    System.setProperty(
        "zookeeper.authProvider.1", "org.apache.zookeeper.server.auth.X509AuthenticationProvider");
    System.setProperty("zookeeper.forceSync", "no");
    System.setProperty("zookeeper.preAllocSize", "256");
    // Snapshots are then written while requests go on, as in production.
    System.setProperty("zookeeper.snapCount", "500");
    Synod.Setup setup = Synod.Setup.of(arguments);
    File files = setup.folder().resolve("apache").toFile();
    ServerCnxnFactory port = startApache(files);
    long seed = Long.parseLong(arguments[4]);
    Requests theirs = new Requests(List.of("127.0.0.1:" + port.getLocalPort()), seed);
    try (Synod synod = new Synod(setup, "compared", "--super-digest=" + SUPER)) {
      List<String> addresses = List.of(synod.address(0), synod.address(1), synod.address(2));
      Requests ours = new Requests(addresses, seed);
      compare(ours, theirs, Integer.parseInt(arguments[3]));
      for (Session session : ours.sessions) {
        session.client.close();
      }
    }
    ZooKeeper old = theirs.sessions.getFirst().client;
    old.create("/large", new byte[900_000], Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
    Map<String, String> tree = dump(old, "/");
    long zxid = old.exists("/large", false).getCzxid();
    port.shutdown();
    migrate(setup, files, zxid, old, tree);
  }

  private static void compare(Requests ours, Requests theirs, int count) throws Exception {
    Map<String, Integer> results = new TreeMap<>();
    for (int number = 1; number <= count; number++) {
      String expected = theirs.next();
      expect(ours.next(), expected, "request " + number);
      results.merge(expected.split(": ")[1].split(" ")[0], 1, Integer::sum);
      results.merge("with events", expected.contains("[Node") ? 1 : 0, Integer::sum);
    }
    System.out.println(count + " requests have the same results and events: " + results);
  }

  private static void migrate(
      Synod.Setup setup, File files, long zxid, ZooKeeper old, Map<String, String> tree)
      throws Exception {
    try (Synod synod = new Synod(setup, "migrated", "--super-digest=" + SUPER)) {
      String into = "--endpoints=127.0.0.1:" + (setup.port() + 1);
      String last = "--last-zxid=" + Long.toHexString(zxid);
      String[] command = {setup.program(), "migrate", files.getPath(), into, last};
      refuseDamage(setup, files);
      String output = Synod.run(command);
      expect(output.startsWith("0: The cluster has"), true, output);
      Session session = Session.resume(synod.address(2), old);
      expect(session.firstState(), KeeperState.SyncConnected, "the state of the old session");
      session.client.addAuthInfo("digest", "super:secret".getBytes());
      Map<String, String> migrated = dump(session.client, "/");
      expect(migrated.keySet(), tree.keySet(), "the paths");
      tree.forEach((path, expected) -> expect(migrated.get(path), expected, path));
      expect(Synod.run(command).contains("has znodes already"), true, "a second import is refused");
      returnToApache(setup, tree);
      session.client.close();
      expect(Session.open(synod.address(2)).client.exists("/large", false), null, "an ephemeral");
      System.out.print("The migration keeps every stat, and a session. " + output.substring(3));
    }
  }

  /** Checks that a wrong length within the last log is not taken for its end. */
  private static void refuseDamage(Synod.Setup setup, File files) throws Exception {
    File[] logs = new File(files, "version-2").listFiles((folder, name) -> name.startsWith("log."));
    Arrays.sort(logs, Comparator.comparing(it -> Long.parseLong(it.getName().substring(4), 16)));
    Path last = logs[logs.length - 1].toPath();
    byte[] intact = Files.readAllBytes(last);
    byte[] damaged = intact.clone();
    damaged[24] ^= 1;
    Files.write(last, damaged);
    String output = Synod.run(setup.program(), "migrate", files.getPath(), "--check");
    expect(output.contains("at byte 16 is damaged"), true, output);
    Files.write(last, intact);
  }

  /** Starts Apache's server from a backup, and compares its tree. */
  private static void returnToApache(Synod.Setup setup, Map<String, String> tree) throws Exception {
    File backup = setup.folder().resolve("backup").toFile();
    String from = "--endpoints=127.0.0.1:" + (setup.port() + 1);
    String output = Synod.run(setup.program(), "backup", backup.getPath(), from);
    expect(output.startsWith("0: "), true, output);
    ServerCnxnFactory port = startApache(backup);
    ZooKeeper client = Session.open("127.0.0.1:" + port.getLocalPort()).client;
    client.addAuthInfo("digest", "super:secret".getBytes());
    expect(dump(client, "/"), tree, "the tree of a backup");
    port.shutdown();
  }

  private static ServerCnxnFactory startApache(File files) throws Exception {
    InetSocketAddress address = new InetSocketAddress("127.0.0.1", 0);
    ServerCnxnFactory port = ServerCnxnFactory.createFactory(address, 0);
    port.startup(new ZooKeeperServer(files, files, 2_000));
    return port;
  }

  /** Returns the data, the list and the stat of all znodes at and below a path. */
  private static Map<String, String> dump(ZooKeeper client, String path) throws Exception {
    Map<String, String> tree = new TreeMap<>();
    if (!path.equals("/zookeeper/config")) {
      Stat stat = new Stat();
      int data = Arrays.hashCode(client.getData(path, false, stat));
      tree.put(path, data + " " + client.getACL(path, null) + stat);
      for (String name : client.getChildren(path, false)) {
        tree.putAll(dump(client, (path.equals("/") ? "" : path) + "/" + name));
      }
    }
    return tree;
  }
}
