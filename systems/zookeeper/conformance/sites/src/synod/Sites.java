package synod;

import static synod.Synod.expect;

import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.util.PemReader;

/**
 * Runs Apache's servers from the files of a common image or chart, and then moves that site to
 * Synod with the same files. A client keeps its session, and a monitor misses nothing.
 */
final class Sites {
  private static final String JAAS =
      """
      Server { %1$s user_app="secret"; };
      App { %1$s username="app" password="secret"; };
      QuorumServer { %1$s user_peer="other"; };
      QuorumLearner { %1$s username="peer" password="other"; };
      """
          .formatted("org.apache.zookeeper.server.auth.DigestLoginModule required");

  private Sites() {}

  /** Takes the arguments of every check, and the names of sites. */
  public static void main(String[] arguments) throws Exception {
    Synod.Setup setup = Synod.Setup.of(arguments);
    System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "off");
    Path jaas = Files.writeString(setup.folder().resolve("jaas.conf"), JAAS);
    System.setProperty("java.security.auth.login.config", jaas.toString());
    writeStores(setup.folder());
    for (String name : List.of(arguments).subList(3, arguments.length)) {
      Site site = new Site(setup, name);
      try {
        System.out.printf("%s has moved, with %d equal facts.%n", name, move(setup, site));
      } finally {
        site.stop();
      }
    }
    System.exit(0);
  }

  private static int move(Synod.Setup setup, Site site) throws Exception {
    site.startApache();
    final int oldLeader = site.leader();
    List<ZooKeeper> clients = List.of(connect(setup, site, 1), connect(setup, site, 2));
    for (ZooKeeper client : clients) {
      client.create("/member-", null, Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL_SEQUENTIAL);
    }
    final Set<String> theirs = observe(site, clients, "/before");
    final String zxid = site.ask(oldLeader, "srvr").split("Zxid: ")[1].split("\n")[0];
    site.stop();
    site.startSynod();
    for (int id : Site.IDS) {
      site.await("a node runs", () -> !site.ask(id, "ruok").isEmpty());
    }
    String output = site.migrate(oldLeader, zxid);
    expect(output.startsWith("0: "), true, output);
    for (ZooKeeper client : clients) {
      site.await("a client returns", () -> client.getState().isConnected());
    }
    Set<String> missing = new TreeSet<>(theirs);
    // The words and metrics of a leader show its follower once they have exchanged a heartbeat.
    for (int attempt = 0; attempt < 3 && !missing.isEmpty(); attempt++) {
      missing.removeAll(observe(site, clients, "/after" + attempt));
    }
    expect(String.join("\n", missing), "", "what only Apache's servers show");
    for (ZooKeeper client : clients) {
      client.close();
    }
    return theirs.size();
  }

  /** Returns what the clients and a monitor see. */
  private static Set<String> observe(Site site, List<ZooKeeper> clients, String path)
      throws Exception {
    Set<String> facts = new TreeSet<>();
    ZooKeeper first = clients.getFirst();
    try {
      first.create(path, null, Ids.CREATOR_ALL_ACL, CreateMode.PERSISTENT);
      facts.add("the creator is " + first.getACL(path, null));
    } catch (KeeperException.InvalidACLException error) {
      facts.add("the creator has no id");
    }
    for (ZooKeeper client : clients) {
      facts.add("a member is " + client.exists("/member-0000000000", true));
    }
    int leader = site.leader();
    for (int id : Site.IDS) {
      String role = id == leader ? "leader " : "follower ";
      for (String fact : Monitor.read(site, id)) {
        facts.add((fact.startsWith("conf") ? "server " + id + " " : role) + fact);
      }
    }
    return facts;
  }

  /** Connects to one server, with TLS and SASL if the site has them. */
  private static ZooKeeper connect(Synod.Setup setup, Site site, int id) throws Exception {
    boolean isSecure = site.has("secureClientPort");
    ZKClientConfig config = new ZKClientConfig();
    Map.of(
            "client.secure", String.valueOf(isSecure),
            "clientCnxnSocket", "org.apache.zookeeper.ClientCnxnSocketNetty",
            "ssl.keyStore.location", setup.folder().resolve("client.pem").toString(),
            "ssl.trustStore.location", setup.folder().resolve("trusted.pem").toString(),
            "ssl.enabledProtocols", "TLSv1.3,TLSv1.2",
            "sasl.client", String.valueOf(site.has("SASLAuthenticationProvider")),
            "sasl.clientconfig", "App",
            "fips-mode", "false")
        .forEach((key, value) -> config.setProperty("zookeeper." + key, value));
    return Session.open(site.address(id, isSecure ? Site.SECURE : Site.CLIENT), config).client;
  }

  /** Writes the servers' key and their authority's certificate, in each type of store. */
  private static void writeStores(Path folder) throws Exception {
    Clients.certificate(folder, "client", "/CN=client");
    var server = Path.of(Clients.certificate(folder, "server", "/CN=server")).toFile();
    String authority = Files.readString(folder.resolve("authority.pem"));
    Path trusted = folder.resolve("trusted.pem");
    Files.writeString(trusted, authority.substring(authority.indexOf("-----BEGIN CERT")));
    var key = PemReader.loadKeyStore(server, server, Optional.empty());
    var root = PemReader.readCertificateChain(trusted.toFile()).getFirst();
    char[] password = "secret".toCharArray();
    for (var type : Map.of("JKS", ".jks", "PKCS12", ".p12").entrySet()) {
      for (String name : List.of("server", "trusted")) {
        KeyStore store = KeyStore.getInstance(type.getKey());
        store.load(null, null);
        if (name.equals("server")) {
          var chain = key.getCertificateChain("key");
          store.setKeyEntry(name, key.getKey("key", new char[0]), password, chain);
        } else {
          store.setCertificateEntry(name, root);
        }
        try (OutputStream file = Files.newOutputStream(folder.resolve(name + type.getValue()))) {
          store.store(file, password);
        }
      }
    }
  }
}
